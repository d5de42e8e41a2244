/** Finds the hosts of an Ingress that do not answer. */
import type { UnservedIngress } from '../applications/unserved.ts';
import type { IngressEntry, IngressTable } from '../discovery/ingress-table.ts';
import type { Ingress } from './objects.ts';
import { routeKey, writtenRoutesOf } from './routes.ts';

/** An obstacle that the routing table does not show. */
export interface HostObstacle {
  readonly host: string;
  readonly reason: string;
}

/** Matches the problems of an entry that say what the routers refuse. */
export const isRefusal = (problem: string): boolean => /(^| is )not served: /.test(problem);

export const withoutRefusalPrefix = (problem: string): string => problem.replace(/^not served: /, '');

/** Compares an Ingress with its entry. Returns `undefined` if all its routes can answer. */
export function unservedPartOf(
  ingress: Ingress,
  entry: IngressEntry,
  { backends }: IngressTable,
  obstacles: readonly HostObstacle[],
): UnservedIngress | undefined {
  const answering = entry.routes.filter(
    ({ host, backend }) =>
      backend !== undefined && !backends.get(backend)?.problem && !obstacles.some((one) => one.host === host),
  );
  const keys = new Set(answering.map(routeKey));
  const hosts = [
    ...new Set(writtenRoutesOf(ingress).flatMap((one) => (keys.has(routeKey(one)) ? [] : one.host))),
  ];
  const problems = entry.problems.filter((one) => isRefusal(one) || one.includes(' answers 503: '));
  const reasons = [...problems.map(withoutRefusalPrefix), ...new Set(obstacles.map(({ reason }) => reason))];
  if (hosts.length === 0 || reasons.length === 0) return undefined;
  return {
    ingress: `${entry.namespace}/${entry.name}`,
    hosts,
    ...(answering.some(({ host }) => hosts.includes(host)) && { isPartial: true }),
    isRefused: problems.some(isRefusal),
    reasons,
  };
}
