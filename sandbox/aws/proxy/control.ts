/** The proxy's control API at `/_sandbox/…`: call log, inventory, faults and health. It rejects other hosts. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { z, ZodError } from 'zod';
import type { UnbootedInstanceApi } from '../ec2/hollow.ts';
import { nonEc2HostSchema } from '../ec2/hosts.ts';
import type { CallLog } from './call-log.ts';
import { faultSchema, type Faults } from './faults.ts';
import { readMessageBody } from './forwarding.ts';
import type { InventoryItem } from './inventory.ts';
import type { Quotas, AccountPlan } from './profiles.ts';
import { capacitySchema, type Capacity } from '../ec2/capacity.ts';
import { interruptionSchema, type Interruption } from '../rules/spot-interruptions.ts';
import { json } from 'node:stream/consumers';
import type { EmailEmulation } from '../rules/email.ts';
import type { AlarmEmulation } from '../rules/alarms.ts';

export interface ProxyControlApiDependencies {
  readonly log: CallLog;
  readonly faults: Faults;
  readonly inventory: () => Promise<InventoryItem[]>;
  /** Rejects with the reason if the proxy is unhealthy. */
  readonly health: () => Promise<void>;
  /** Delegates an additional domain from the sandbox's root name server to its hosted zone. */
  readonly registerDomain: (domain: string) => Promise<void>;
  /** The host's address in the sandbox network. */
  readonly computer: string;
  /** Sets an instance's network link up or down. */
  readonly setLink: (instanceId: string, up: boolean) => Promise<void>;
  readonly interrupt: (interruption: Interruption) => void;
  readonly bootHost: (host: z.output<typeof nonEc2HostSchema>) => Promise<{ readonly id: string }>;
  readonly removeHosts: () => Promise<void>;
  readonly hollow: UnbootedInstanceApi;
  /** The account's service quotas. */
  readonly quotas: Quotas;
  readonly plan: AccountPlan;
  readonly email: EmailEmulation;
  readonly alarms: AlarmEmulation;
  readonly retire: (instanceId: string, inHours: number) => void;
  readonly capacity: Capacity;
}

const domainSchema = z.strictObject({ domain: z.string().regex(/^([a-z0-9-]+\.)+[a-z0-9-]+\.?$/) });

const quotasSchema = z
  .strictObject({
    vCpus: z.number(),
    spotVCpus: z.number(),
    otherVCpus: z.number(),
    otherSpotVCpus: z.number(),
    addresses: z.number(),
    vpcs: z.number(),
    routes: z.number(),
  })
  .partial();

const planSchema = z.strictObject({ type: z.enum(['FREE', 'PAID']) });
const hollowSchema = z.strictObject({ instanceType: z.string().optional() });

/** EC2 usually gives two weeks' notice. */
const retirementSchema = z.preprocess(
  (body) => (typeof body === 'string' ? { instanceId: body } : body),
  z.strictObject({
    instanceId: z.string(),
    inHours: z
      .number()
      .positive()
      .default(14 * 24),
  }),
);

const linksSchema = z.strictObject({ instances: z.array(z.string()), up: z.boolean() });

type Handler = (parts: ProxyControlApiDependencies, request: IncomingMessage, url: URL) => unknown;

const HANDLERS: Readonly<Record<string, Handler>> = {
  'GET /_sandbox/health': async ({ health }) => {
    await health();
    return { ok: true };
  },
  'GET /_sandbox/calls': ({ log }, _, url) => log.since(Number(url.searchParams.get('since') ?? '0')),
  'GET /_sandbox/inventory': ({ inventory }) => inventory(),
  'GET /_sandbox/faults': ({ faults }) => faults.list(),
  // Adds a fault to the calls that match its filter.
  'POST /_sandbox/faults': async ({ faults }, request) => {
    const body: unknown = JSON.parse((await readMessageBody(request)).toString());
    const given = z.array(faultSchema).parse(Array.isArray(body) ? body : [body]);
    return { ids: given.map((fault) => faults.add(fault)) };
  },
  'DELETE /_sandbox/faults': ({ faults }) => {
    faults.clear();
    return { ok: true };
  },
  'POST /_sandbox/quotas': async ({ quotas }, request) => {
    const body: unknown = JSON.parse((await readMessageBody(request)).toString());
    return Object.assign(quotas, quotasSchema.parse(body));
  },
  'POST /_sandbox/plan': async ({ plan }, request) =>
    Object.assign(plan, planSchema.parse(JSON.parse((await readMessageBody(request)).toString()))),
  // Fails launches by instance type, market or availability zone.
  'POST /_sandbox/capacity': async ({ capacity }, request) =>
    Object.assign(capacity, capacitySchema.parse(JSON.parse((await readMessageBody(request)).toString()))),
  // A disconnected machine keeps running, and fails EC2's status check until it is stopped and started.
  'POST /_sandbox/links': async ({ setLink }, request) => {
    const { instances, up } = linksSchema.parse(JSON.parse((await readMessageBody(request)).toString()));
    for (const id of instances) await setLink(id, up);
    return { ok: true };
  },
  // Gives spot instances notice, and terminates them after `seconds`.
  'POST /_sandbox/interruptions': async ({ interrupt }, request) => {
    interrupt(interruptionSchema.parse(JSON.parse((await readMessageBody(request)).toString())));
    return { ok: true };
  },
  'POST /_sandbox/retirements': async ({ retire }, request) => {
    const { instanceId, inHours } = retirementSchema.parse(await json(request));
    retire(instanceId, inHours);
    return { ok: true };
  },
  'GET /_sandbox/email': ({ email }) => email.sent,
  // Confirms the SNS subscriptions of an address.
  'POST /_sandbox/email/confirm': async ({ email }, request) => {
    await email.confirm(z.email().parse(await json(request)));
    return { ok: true };
  },
  // Evaluates the alarms as after so many minutes of silence.
  'POST /_sandbox/alarms/skip-minutes': async ({ alarms }, request) => {
    await alarms.evaluate(z.number().parse(await json(request)) * 60_000);
    return { ok: true };
  },
  // Boots a plain Debian host that is not an EC2 instance.
  'POST /_sandbox/hosts': async ({ bootHost }, request) =>
    bootHost(nonEc2HostSchema.parse(JSON.parse((await readMessageBody(request)).toString()))),
  'DELETE /_sandbox/hosts': ({ removeHosts }) => removeHosts().then(() => ({ ok: true })),
  // From now on, instances of this type are launched without booting.
  'POST /_sandbox/hollow': async ({ hollow }, request) => {
    hollow.choose(hollowSchema.parse(JSON.parse((await readMessageBody(request)).toString())).instanceType);
    return { ok: true };
  },
  'GET /_sandbox/hollow': ({ hollow }) => hollow.running(),
  'GET /_sandbox/hollow/instance': ({ hollow }, _, url) => hollow.instance(url.searchParams.get('id') ?? ''),
  'POST /_sandbox/domains': async ({ registerDomain }, request) => {
    const body: unknown = JSON.parse((await readMessageBody(request)).toString());
    await registerDomain(domainSchema.parse(body).domain);
    return { ok: true };
  },
};

export async function handleControlRequest(
  parts: ProxyControlApiDependencies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const reply = (status: number, body: unknown): void => {
    response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
  };
  const from = request.socket.remoteAddress?.replace(/^::ffff:/, '') ?? '';
  if (!from.startsWith('127.') && from !== parts.computer)
    return reply(403, { error: `Requests from ${from} are not allowed` });
  const url = new URL(request.url ?? '/', 'http://sandbox');
  const handler = HANDLERS[`${request.method} ${url.pathname}`];
  if (handler === undefined)
    return reply(404, { error: `Unknown endpoint: ${request.method} ${url.pathname}` });
  try {
    reply(200, await handler(parts, request, url));
  } catch (error) {
    const bad = error instanceof ZodError || error instanceof SyntaxError;
    reply(bad ? 400 : 503, { error: error instanceof ZodError ? z.prettifyError(error) : String(error) });
  }
}
