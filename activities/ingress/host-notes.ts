/** Says which DNS record each host of an Ingress still needs. */
import type { ZoneConnectionSettings } from '../zone-access.ts';
import { type IngressEntry, isServed, ANY_HOST } from '../../domain/discovery/ingress-table.ts';

type Access = Pick<ZoneConnectionSettings, 'ingress' | 'resolveName'>;

export async function notesOnHosts(
  { ingress, resolveName }: Access,
  entries: readonly IngressEntry[],
): Promise<string[]> {
  const hosts = [...new Set(entries.filter(isServed).flatMap((one) => one.hosts))].filter(
    (host) => host !== ANY_HOST,
  );
  const { hostname } = ingress ?? {};
  if (hostname === undefined)
    return hosts.map(
      (host) =>
        `${host} needs a DNS record for the address of the borders, which "zonewright zone show" prints`,
    );
  const [borders = [], ...found] = await Promise.all(
    [hostname, ...hosts].map(async (name) =>
      resolveName?.(name.replace('*', 'any-name')).catch(() => undefined),
    ),
  );
  return hosts.flatMap((host, at) =>
    found[at]?.some((address) => borders.includes(address))
      ? []
      : `${host} does not point at this zone yet; it needs the DNS record "${host}. CNAME ${hostname}.", or an alias to that name`,
  );
}
