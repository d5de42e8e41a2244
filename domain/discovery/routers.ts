import { overQuotaText } from './quota.ts';
import { DISCOVERY_LEASE_TTL_SECONDS, type DiscoveryState, type RouterReport } from './values.ts';

/** The maximum time that an HAProxy reload is expected to take. */
const MAX_HAPROXY_RELOAD_MS = 10_000;

export interface LaggingRouters {
  readonly waiting: readonly { readonly router: string; readonly why: string }[];
  /** Routers that have not reported for so long that they are no longer waited for. */
  readonly silent: readonly string[];
}

/**
 * Returns the routers that have not yet loaded the given revision of the routing table, each with the reason.
 *
 * @param reports each router's status report, keyed by its border's instance id; null if the router does not report
 */
export function laggingRouters(
  reports: Readonly<Record<string, RouterReport | null>>,
  asked: {
    readonly revision: number;
    readonly drained?: boolean;
    /** How long the caller has waited so far. */
    readonly waitedMs: number;
  },
): LaggingRouters {
  const all = Object.entries(reports);
  if (all.length === 0)
    return { waiting: [{ router: '', why: 'the zone has no HAProxy router' }], silent: [] };
  const isGivenUp = asked.waitedMs > DISCOVERY_LEASE_TTL_SECONDS * 1_000 + MAX_HAPROXY_RELOAD_MS;
  const silent = all.filter(([, report]) => report === null).map(([router]) => router);
  const unheard = isGivenUp ? [] : silent.map((router) => ({ router, why: `"${router}" is not reporting` }));
  const slow = all.flatMap(([router, report]) => {
    if (report === null) return [];
    const at = asked.drained ? report.drained : report.revision;
    if (at >= asked.revision) return [];
    const because = report.error === undefined ? '' : ` (${report.error})`;
    return [{ router, why: `"${router}" is at revision ${at}${because}` }];
  });
  return { waiting: [...unheard, ...slow], silent: isGivenUp ? silent : [] };
}

/** The routing problems of a zone, one sentence each. */
export const routingProblems = ({
  routers,
  nodeRouters,
  frozen,
  overfull = {},
}: DiscoveryState): string[] => [
  ...laggingRouters(routers, { revision: 0, waitedMs: 0 }).waiting.map(({ why }) => `routing: ${why}`),
  ...Object.entries({ ...routers, ...nodeRouters?.late }).flatMap(([router, report]) =>
    report?.error === undefined
      ? []
      : [`routing: "${router}" could not load its whole configuration: ${report.error}`],
  ),
  ...Object.entries(overfull).map(([service, since]) => overQuotaText(service, since)),
  ...frozen.map(
    (service) => `all registrations of "${service}" are lost: HAProxy routers keep its last known instances`,
  ),
];
