/** Checks that our readiness checks classify each state as botocore's waiters do: success, failure or retry. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { ResourceHandler, HandlerInput } from '../../activities/runtime/handler-types.ts';
import { createAwsHandlers } from '../../activities/index.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { AwsError } from '../../sandbox/aws/proxy/call.ts';
import { renderAwsError } from '../../sandbox/aws/proxy/errors.ts';
import { renderXml, type XmlObject } from '../../sandbox/aws/proxy/xml.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { handlerRunner, uniqueOwner } from './run-handler.ts';

interface Waiters {
  readonly waiters: Readonly<
    Record<string, { acceptors: readonly { state: string; matcher: string; expected: string }[] }>
  >;
}

interface Wait {
  readonly kind: Kind;
  /** The equivalent AWS waiter. */
  readonly waiter: readonly [service: 'ec2' | 'route53', name: string];
  readonly plan: object;
  /** Builds AWS's response for a resource in the given state. */
  readonly response: (state: string) => XmlObject;
}

const machine = { imageId: 'ami-1', instanceType: 't3.small', subnetId: 's', userData: '', profileName: 'x' };
const WAITS: readonly Wait[] = [
  {
    kind: 'nat-gateway',
    waiter: ['ec2', 'NatGatewayAvailable'],
    plan: { subnetId: 's', allocationId: 'a' },
    response: (state) => ({ natGatewaySet: { item: [{ natGatewayId: 'x', state }] } }),
  },
  {
    kind: 'image',
    waiter: ['ec2', 'ImageAvailable'],
    plan: { instanceId: 'i-1', imageName: 'zone', description: 'x', lineage: {} },
    response: (imageState) => ({ imagesSet: { item: [{ imageId: 'x', imageState }] } }),
  },
  {
    kind: 'instance',
    waiter: ['ec2', 'InstanceRunning'],
    plan: { ...machine, securityGroupIds: ['sg-1'], shutdownBehavior: 'terminate' },
    response: (name) => {
      const instancesSet = { item: [{ instanceId: 'x', instanceState: { name } }] };
      return { reservationSet: { item: [{ instancesSet }] } };
    },
  },
  {
    kind: 'dns-records',
    waiter: ['route53', 'ResourceRecordSetsChanged'],
    plan: {
      hostedZoneId: 'Z1',
      records: [{ name: 'a.example.com', type: 'A', ttlSeconds: 60, values: ['192.0.2.1'] }],
    },
    response: (Status) => ({ ChangeInfo: { Id: '/change/C1', Status, SubmittedAt: '2026-01-01T00:00:00Z' } }),
  },
];

let answer: { readonly status: number; readonly body: string };
let clients: WorkerAwsClients;
const server = createServer((request, response) => {
  request.resume().on('end', () => response.writeHead(answer.status).end(answer.body));
});

before(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: 'a', secretAccessKey: 'b' };
  clients = createAwsClients({ region: 'eu-central-1', endpoint, credentials, requestTimeoutMs: 10_000 });
});
after(() => {
  for (const client of Object.values(clients)) client.destroy();
  server.close();
});

async function waitersOf(service: string): Promise<Waiters['waiters']> {
  const folder = join(dirname(dirname(await obtainToolByName('moto'))), 'packages/botocore/data', service);
  const file = join(folder, readdirSync(folder).toSorted().at(-1) ?? '', 'waiters-2.json');
  return (JSON.parse(readFileSync(file, 'utf8')) as Waiters).waiters;
}

for (const { kind, waiter, plan, response } of WAITS)
  test(`${kind} waits as ${waiter[1]} does`, async () => {
    const [service, name] = waiter;
    const handlers = createAwsHandlers(clients, { bucket: 'store' }) as unknown as Record<
      string,
      ResourceHandler<never, never>
    >;
    const runner = handlerRunner(kind, handlers[kind]!);
    const known = { id: 'x', changeId: 'C1' };
    const input = { owner: uniqueOwner(kind), plan, known } as unknown as HandlerInput<Kind>;
    const { acceptors = [] } = (await waitersOf(service))[name] ?? {};
    assert.ok(acceptors.length > 0);
    for (const { state, matcher, expected } of acceptors) {
      const refusal = renderAwsError(service, new AwsError(expected, expected), 'request-1');
      const document = { name: 'Answer', fields: response(expected) };
      answer = matcher === 'error' ? refusal : { status: 200, body: renderXml(document) };
      const found = await runner.ready(input).then(
        () => 'success',
        ({ type }: { readonly type?: string }) =>
          type === 'NotYet' ? 'retry' : /^(Broken|MachineFailed)$/.test(type ?? '') ? 'failure' : type,
      );
      assert.equal(found, state, `${name} of ${expected}`);
    }
  });
