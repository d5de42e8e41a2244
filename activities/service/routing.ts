import type { IKeyValue, IRangeResponse } from 'etcd3';
import { isReached } from '../../domain/discovery/claims.ts';
import {
  BORDERS,
  CHANGED_KEY,
  definitionKey,
  endOf,
  frozenKey,
  NODE_ROUTERS,
  PROBLEMS_KEY,
  ROUTERS,
  servicePrefix,
} from '../../domain/discovery/keys.ts';
import { readServices } from '../../domain/discovery/layout.ts';
import {
  definitionSchema,
  problemSchema,
  routerReportSchema,
  type Definition,
  type RouterReport,
} from '../../domain/discovery/values.ts';
import { parse } from '../../domain/input/parse.ts';
import { refuseNewerFormat } from '../../domain/store/formats.ts';
import { withDiscovery } from '../cloud/etcd/discovery.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';

/** What routers read of a service and how far each of them is, at one revision of the discovery etcd. */
export interface Routing {
  /** Addresses by instance number. */
  readonly hosts: ReadonlyMap<number, string>;
  /** Revision of the last change of what routers read. */
  readonly revision: number;
  /** Since when nothing is taken out, because all presence of the service is lost. */
  readonly frozenSince: string | undefined;
  /**
   * Borders by id, each with what its router says; `undefined` where it is silent. Of workers those that say something: one that
   * is gone routes nobody, and one that comes knows nothing older.
   */
  readonly routers: ReadonlyMap<string, RouterReport | undefined>;
  readonly definition: Definition | undefined;
  /** Why routers do not reach the service as its definition says; `undefined` when they do. */
  readonly unreached: string | undefined;
}

export const below = (prefix: string) => ({
  key: Buffer.from(prefix),
  range_end: Buffer.from(endOf(prefix)),
});
const exactly = (key: string) => ({ key: Buffer.from(key) });

/** @throws {InvalidInput} when the service has a definition that cannot be read: it is not as if there were none */
export const readRouting = (access: EtcdAccess, service: string): Promise<Routing> =>
  withDiscovery(access, async (client) => {
    const ranges = [
      below(servicePrefix(service)),
      exactly(CHANGED_KEY),
      exactly(frozenKey(service)),
      below(BORDERS),
      below(ROUTERS),
      exactly(definitionKey(service)),
      exactly(PROBLEMS_KEY),
      below(NODE_ROUTERS),
    ];
    const { responses } = await client.kv.txn({
      compare: [],
      success: ranges.map((request_range) => ({ request_range })),
      failure: [],
    });
    const [told, changed, frozen, borders, routers, defined, problems, nodes] = responses.map(
      (one) => (one.response_range as IRangeResponse).kvs,
    );
    const [reports, nodeReports] = [reportsIn(routers), reportsIn(nodes)];
    const view = readServices((told ?? []).map(textsOf)).services.get(service);
    const definition = defined?.[0] && definitionOf(service, defined[0].value.toString());
    return {
      hosts: new Map(Object.entries(view?.hosts ?? {}).map(([number, address]) => [Number(number), address])),
      revision: Number(changed?.[0]?.mod_revision ?? 0),
      frozenSince: frozen?.[0] && sinceOf(frozen[0].value.toString()),
      routers: new Map([
        ...(borders ?? []).map(({ key }) => [lastOf(key), reports.get(lastOf(key))] as const),
        ...nodeReports,
      ]),
      definition,
      unreached: isReached(definition, view)
        ? takenOf(service, definition?.hostPort, new Map([...reports, ...nodeReports]))
        : reasonOf(service, problems?.[0]?.value.toString()),
    };
  });

const textsOf = ({ key, value }: IKeyValue) => ({ key: key.toString(), value: value.toString() });

const reportsIn = (entries: readonly IKeyValue[] = []): ReadonlyMap<string, RouterReport | undefined> =>
  new Map(entries.map(({ key, value }) => [lastOf(key), reportOf(value.toString())]));

/** Why a router does not listen for a service. */
function takenOf(
  service: string,
  port: number | undefined,
  reports: ReadonlyMap<string, RouterReport | undefined>,
): string | undefined {
  const router = [...reports].find(([, report]) => port !== undefined && report?.taken?.includes(port));
  return router && `waiting until routers reach "${service}": port ${port} of ${router[0]} is taken`;
}

/** In a sentence; the projector says why it left something out. */
function reasonOf(service: string, problems = '[]'): string {
  const known = problemSchema.array().safeParse(valueOf(problems)).data ?? [];
  const own = known.filter(({ key }) => key === definitionKey(service)).map(({ reason }) => reason);
  const why = own.join('; ') || 'the projector has not written it yet';
  return `waiting until routers reach "${service}" as it is defined: ${why}`;
}

const lastOf = (key: Buffer | string): string => key.toString().split('/').at(-1) ?? '';

function definitionOf(service: string, text: string): Definition {
  const value = valueOf(text);
  const what = `definition "${definitionKey(service)}"`;
  refuseNewerFormat(value, what);
  return parse(definitionSchema, value, what);
}

/** What is no JSON stays the text that it is, which no schema of ours takes. */
export function valueOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** A router whose report cannot be read counts as silent: nobody goes on as if it had loaded anything. */
const reportOf = (text: string): RouterReport | undefined => routerReportSchema.safeParse(valueOf(text)).data;

function sinceOf(text: string): string {
  try {
    return String((JSON.parse(text) as { since?: unknown }).since ?? 'some time');
  } catch {
    return 'some time';
  }
}

/** True when what is announced is where the pod is: a node can announce what it does not run. */
export const isAt = (ip: string, host: string | undefined): boolean => host?.split(':')[0] === ip;

/** Which routers have not loaded what is to be routed now, and why; none when all have. */
export const behind = ({ revision, routers }: Routing): string[] =>
  unless(routers, (report) => report.revision >= revision, `revision ${revision}`);

/** Which routers still have a process that may send requests to what is no longer routed since `revision`. */
export const undrained = ({ routers }: Routing, revision: number): string[] =>
  unless(routers, (report) => report.drained >= revision, `the end of connections from before ${revision}`);

function unless(
  routers: Routing['routers'],
  isThere: (report: RouterReport) => boolean,
  what: string,
): string[] {
  if (routers.size === 0) return ['no border is known'];
  const late = [...routers].flatMap(([id, report]) => {
    if (report === undefined) return [`router of ${id} is silent`];
    if (isThere(report)) return [];
    return [
      `router of ${id} is at ${report.revision}, not yet at ${what}${report.error ? `: ${report.error}` : ''}`,
    ];
  });
  // Of hundreds of nodes.
  return late.length > MOST_NAMED
    ? [...late.slice(0, MOST_NAMED), `${late.length - MOST_NAMED} more routers`]
    : late;
}
const MOST_NAMED = 10;
