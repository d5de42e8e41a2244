/** A host goes to the namespace whose Ingress comes first, so the order of creation decides it again in another cluster. */
import { wildcardOf } from '../discovery/ingress-table.ts';
import { hostsOf } from './hosts.ts';
import type { Ingress } from './objects.ts';
import type { IngressPreview } from './preview.ts';

/** Many namespaces can share a host on purpose. */
const MAX_WAVES = 5;

/** An address in the status shows that an Ingress had one of its hosts, but not which. */
function rankOf(ingress: Ingress): number {
  if (ingress.status.loadBalancer.ingress.length === 0) return 2;
  const [host = '', ...others] = hostsOf(ingress);
  return others.length === 0 && !host.startsWith('*') ? 0 : 1;
}

const keyOf = (one: Ingress): string => `${rankOf(one)} ${one.metadata.creationTimestamp}`;

/** Numbers the Ingresses of a backup, so that each comes after those of other namespaces that had its hosts. */
export function claimWaves(ingresses: readonly Ingress[]): ReadonlyMap<Ingress, number> {
  const waves = new Map<Ingress, number>();
  const claims = new Map<string, Ingress[]>();
  for (const one of ingresses.toSorted((a, b) => keyOf(a).localeCompare(keyOf(b)))) {
    const rivals = hostsOf(one)
      .flatMap((host) => [host, wildcardOf(host), `below ${host}`])
      .flatMap((key) => claims.get(key) ?? [])
      .filter(({ metadata }) => metadata.namespace !== one.metadata.namespace);
    const wave = rivals.reduce((latest, rival) => Math.max(latest, (waves.get(rival) ?? 0) + 1), 0);
    waves.set(one, Math.min(wave, MAX_WAVES - 1));
    for (const key of hostsOf(one).flatMap((host) => [host, `below ${wildcardOf(host)}`]))
      claims.set(key, [...(claims.get(key) ?? []), one]);
  }
  return waves;
}

/** The problems of Ingresses that ask for another namespace's host. */
export const contestedHosts = ({ problems }: IngressPreview): string[] =>
  problems.flatMap((one) => /^.* is not served: it belongs to namespace "[^"]*"/.exec(one)?.[0] ?? []);

/**
 * Finds the hosts that are served only because they came before another namespace's wildcard.
 *
 * @param served as in `IngressPreview`
 */
export function hostsBelowOthersWildcards(
  served: readonly string[],
  sharedHosts: readonly string[],
): string[] {
  const all = served.flatMap((text) => {
    const [, host, namespace] = /^(\S+\.\S+) \(Ingress ([^/]+)\//.exec(text) ?? [];
    return host && !sharedHosts.includes(host) ? { text, host, namespace } : [];
  });
  const byHost = Map.groupBy(all, ({ host }) => host);
  return all.flatMap(({ text, host, namespace }) => {
    const wildcard = byHost.get(wildcardOf(host))?.find((one) => one.namespace !== namespace);
    return wildcard ? `${text} is below ${wildcard.text}` : [];
  });
}
