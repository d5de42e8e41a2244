import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { ZoneState } from '../plan/zone-state.ts';
import type { OAuth2Client } from '../spec/oauth2.ts';
import type { ServicesSpec } from '../spec/spec.ts';

/**
 * The same services with the versions of their OAuth 2.0 clients: that which a service has, where it is declared alike, else one
 * that there never was. A client that was removed and comes back has another secret.
 */
export const withRegistrations = (ground: ZoneState, services: ServicesSpec): ServicesSpec =>
  Object.fromEntries(
    Object.entries(services).map(([service, { oauth2_clients: clients, ...spec }]) => [
      service,
      clients === undefined
        ? spec
        : { ...spec, oauth2_clients: clients.map((client) => registered(ground, service, client)) },
    ]),
  );

function registered(
  { zone, zoneCreatedAt, recordedAt, recorded }: ZoneState,
  service: string,
  client: OAuth2Client,
): OAuth2Client {
  const had = recorded[service]?.spec.oauth2_clients ?? [];
  const same = had.find((one) => declared(one) === declared(client))?.version;
  const place = { zone, zoneCreatedAt, recordedAt, service, client: declared(client) };
  return { ...client, version: same ?? sha256Hex(canonicalJson(place)).slice(0, 12) };
}

function declared(client: OAuth2Client): string {
  const { version: _, ...rest } = client;
  return canonicalJson(rest);
}
