import { canonicalJson, sha256Hex } from '../../hash.ts';
import { committedSpecOf, type ZoneState } from './zone-state.ts';
import type { OAuth2Client } from '../spec/oauth2.ts';
import type { ServicesSpec } from '../spec/spec.ts';

/**
 * Sets the version of each OAuth 2.0 client. An unchanged client keeps its version, and any other gets a new one. A
 * client that is removed and added again therefore gets a new secret.
 */
export const withOAuth2ClientVersions = (zoneState: ZoneState, services: ServicesSpec): ServicesSpec =>
  Object.fromEntries(
    Object.entries(services).map(([service, { oauth2_clients: clients, ...spec }]) => [
      service,
      clients === undefined
        ? spec
        : { ...spec, oauth2_clients: clients.map((client) => registered(zoneState, service, client)) },
    ]),
  );

function registered(
  { zone, zoneCreatedAt, recordedAt, recorded }: ZoneState,
  service: string,
  client: OAuth2Client,
): OAuth2Client {
  const existing = [committedSpecOf({ recorded }, service), recorded[service]?.spec].flatMap(
    (spec) => spec?.oauth2_clients ?? [],
  );
  const same = existing.find((one) => declared(one) === declared(client))?.version;
  const place = { zone, zoneCreatedAt, recordedAt, service, client: declared(client) };
  return { ...client, version: same ?? sha256Hex(canonicalJson(place)).slice(0, 12) };
}

function declared(client: OAuth2Client): string {
  const { version: _, ...rest } = client;
  return canonicalJson(rest);
}
