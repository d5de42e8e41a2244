/**
 * OAuth 2.0 clients of services. One is registered when the first machine needs it, by the worker that gives it its secrets, and
 * removed once no service has it: what the records of zones say is brought about, whichever operation wrote it.
 */
import { FORMAT_METADATA, readStored } from '../../domain/stored.ts';
import {
  metadataOf,
  REGISTRATIONS,
  registrationKey,
  registrationSchema,
  type OAuth2Client,
  type Registration,
} from '../../domain/services/oauth2.ts';
import { currentRecord } from '../../domain/services/ground.ts';
import { secretsOf } from '../../domain/services/record.ts';
import type { Secret, SecretValues } from '../../domain/services/secrets.ts';
import { registrationSecret } from '../../domain/zone/sign-in.ts';
import type { Clients } from '../cloud/clients.ts';
import {
  deleteVersion,
  jsonOf,
  putObject,
  readObject,
  versionsBelow,
  type ObjectName,
} from '../cloud/objects.ts';
import { registerClient, unregisterClient, type OpenidProvider } from '../cloud/openid.ts';
import { seal, unseal } from '../cloud/sealing.ts';
import { readZoneServices } from '../cloud/zone-services.ts';
import { openSecret } from './stored-secrets.ts';

type Store = Pick<Clients, 's3' | 'kms'>;

export interface ClientsOf {
  readonly zone: string;
  readonly service: string;
  readonly provider: OpenidProvider;
  readonly declared: readonly OAuth2Client[];
}

/** Registers those that are not. @throws {ZonewrightError} with the provider's words */
export async function registerClients(
  store: Store,
  bucket: string,
  { zone, service, provider, declared }: ClientsOf,
  signal: AbortSignal,
): Promise<void> {
  for (const client of declared) {
    const name = { bucket, key: registrationKey(zone, service, client.version) };
    if ((await readObject(store.s3, name, signal)) !== undefined) continue;
    const initial = await openSecret(store, bucket, { name: registrationSecret(zone) }, signal);
    const made = await registerClient(provider, metadataOf(zone, service, client), initial?.value);
    const { authority } = provider;
    const known: Registration = {
      ...{ clientId: made.client_id, clientSecret: made.client_secret },
      ...{ uri: made.registration_client_uri, token: made.registration_access_token },
      ...(authority === undefined ? {} : { authority }),
    };
    try {
      const sealed = await seal(store.kms, JSON.stringify(known), placeOf(name), signal);
      await putObject(
        store.s3,
        name,
        JSON.stringify(sealed),
        { ifNew: true },
        { signal, metadata: FORMAT_METADATA },
      );
    } catch (error) {
      // What was kept may be this very client, though the answer was lost. One too many does no harm, one that is gone does.
      const kept = await open(store, name, signal);
      if (kept?.clientId !== known.clientId) await unregister(known);
      if (kept === undefined) throw error;
    }
  }
}

/** Nothing where the secret is of no client. */
export async function openClientSecret(
  store: Store,
  bucket: string,
  { zone, service }: Pick<ClientsOf, 'zone' | 'service'>,
  { name, version = '' }: Secret,
  signal: AbortSignal,
): Promise<SecretValues[number] | undefined> {
  const found = await open(store, { bucket, key: registrationKey(zone, service, version) }, signal);
  if (found === undefined) return undefined;
  return { name, version, value: name.endsWith('.client-id') ? found.clientId : found.clientSecret };
}

/** Removes the clients that no service has any more. @returns why some could not be */
export async function forgetClients(
  store: Store,
  bucket: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const versions = await versionsBelow(store.s3, bucket, REGISTRATIONS, signal);
  const problems: string[] = [];
  for (const [key, all] of Map.groupBy(versions, (one) => one.key)) {
    const name = { bucket, key };
    try {
      if (await isUsed(store, name, signal)) continue;
      const found = await open(store, name, signal);
      const isGone = found === undefined || (await unregister(found));
      for (const { versionId } of all) await deleteVersion(store.s3, name, versionId, signal);
      if (!isGone) problems.push(`"${key}": remove client "${found.clientId}" at its provider by hand`);
    } catch (error) {
      problems.push((error as Error).message);
    }
  }
  return problems;
}

/** False where the provider lets nobody remove it. */
async function unregister({ uri, token, authority }: Registration): Promise<boolean> {
  if (uri === undefined || token === undefined) return false;
  await unregisterClient(uri, token, authority);
  return true;
}

/** By the zone's record as it is now, which an operation writes before anybody can ask for what is in it. */
async function isUsed({ s3 }: Store, { bucket, key }: ObjectName, signal: AbortSignal): Promise<boolean> {
  const [zone = '', service = '', file = ''] = key.slice(REGISTRATIONS.length).split('/');
  const { manifest, stored } = await readZoneServices(s3, { bucket, zone }, signal);
  const recorded = currentRecord(manifest, stored?.record).services[service];
  if (manifest.state === 'destroyed' || recorded === undefined) return false;
  return secretsOf(recorded).some(({ version }) => file === `${version}.json`);
}

async function open(
  { s3, kms }: Store,
  name: ObjectName,
  signal: AbortSignal,
): Promise<Registration | undefined> {
  const found = await readObject(s3, name, signal);
  if (found === undefined) return undefined;
  const text = await unseal(kms, jsonOf(found.text, name), placeOf(name), signal);
  return readStored(registrationSchema, text, `"${name.key}"`);
}

/** What a registration is sealed for: elsewhere it does not open. */
const placeOf = ({ bucket, key }: ObjectName): string => `${bucket}/${key}`;
