/**
 * OAuth 2.0 clients of services. One is registered when the first machine needs it, by the worker that gives it its secrets, and
 * removed once no service has it: what the records of zones say is brought about, whichever operation wrote it.
 */
import { Agent, fetch, ProxyAgent, type RequestInit } from 'undici';
import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';
import { proxyFor } from '../../domain/network/proxy.ts';
import { currentRecord } from '../../domain/services/plan/zone-state.ts';
import {
  metadataOf,
  registrationKey,
  REGISTRATIONS,
  registrationSchema,
  type OAuth2Client,
  type Registration,
} from '../../domain/services/spec/oauth2.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import type { Secret, SecretValues } from '../../domain/services/spec/secrets.ts';
import { FORMAT_METADATA, readStored } from '../../domain/store/formats.ts';
import { registrationSecret } from '../../domain/zone/spec/sign-in.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import {
  deleteVersion,
  jsonOf,
  putObject,
  readObject,
  versionsBelow,
  type ObjectName,
} from '../cloud/store/objects.ts';
import { seal, unseal } from '../cloud/store/sealing.ts';
import { readZoneServices } from '../cloud/store/services.ts';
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
      clientId: made.client_id,
      clientSecret: made.client_secret,
      uri: made.registration_client_uri,
      token: made.registration_access_token,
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

// Clients at an OpenID provider: dynamic registration (RFC 7591), and the management of what was registered (RFC 7592).

export interface OpenidProvider {
  readonly issuer: string;
  /** By which its HTTPS is verified, PEM; that of the world without it. */
  readonly authority?: string | undefined;
}

const providerSchema = z.object({ registration_endpoint: z.url() });
/** Whatever lacks, the client is there: what is known of it must be kept. */
const registeredSchema = z.object({
  client_id: z.string().min(1),
  client_secret: z.string().default(''),
  // Where clients can be removed by who registered them.
  registration_client_uri: z.url().optional(),
  registration_access_token: z.string().optional(),
});
export type Registered = z.output<typeof registeredSchema>;

const PATIENCE_MS = 10_000;
/** Who did not answer is not asked again before: others wait for whoever asks. */
const SILENCE_MS = 60_000;
const silentUntil = new Map<string, number>();

/**
 * @param token initial access token, where the provider wants one
 * @throws {ZonewrightError} `CloudRefused` with the provider's words, `CloudUnavailable` where it does not answer
 */
export async function registerClient(
  { issuer, authority }: OpenidProvider,
  metadata: object,
  token: string | undefined,
): Promise<Registered> {
  const about = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const provider = await ask('find where clients are registered', about, {}, [200], authority);
  const { registration_endpoint: endpoint } = read(providerSchema, provider, about);
  const headers = {
    'content-type': 'application/json',
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  const request = { method: 'POST', headers, body: JSON.stringify(metadata) };
  return read(
    registeredSchema,
    await ask('register a client', endpoint, request, [201], authority),
    endpoint,
  );
}

/** Succeeds on a client that is no more: a provider no longer knows its token then. */
export async function unregisterClient(uri: string, token: string, authority?: string): Promise<void> {
  const request = { method: 'DELETE', headers: { authorization: `Bearer ${token}` } };
  await ask('remove a client', uri, request, [204, 401, 404], authority);
}

async function ask(
  what: string,
  url: string,
  request: RequestInit,
  expected: readonly number[],
  authority: string | undefined,
): Promise<string> {
  const failed = (type: 'CloudRefused' | 'CloudUnavailable', because: string, cause?: unknown) =>
    new ZonewrightError(type, `Cannot ${what} at "${url}": ${because}`, { cause });
  const { origin } = new URL(url);
  if ((silentUntil.get(origin) ?? 0) > Date.now())
    throw failed('CloudUnavailable', 'it did not answer a moment ago');
  const tls = authority === undefined ? {} : { ca: authority };
  const uri = proxyFor(url, process.env);
  const dispatcher =
    uri === undefined ? new Agent({ connect: tls }) : new ProxyAgent({ uri, requestTls: tls });
  try {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    // A redirect would take the token elsewhere.
    const answer = await fetch(url, { ...request, dispatcher, redirect: 'error', signal });
    const text = await answer.text();
    if (expected.includes(answer.status)) return text;
    const isLater = answer.status >= 500 || answer.status === 429;
    throw failed(isLater ? 'CloudUnavailable' : 'CloudRefused', `${answer.status} ${reasonIn(text)}`.trim());
  } catch (cause) {
    if (cause instanceof ZonewrightError) throw cause;
    silentUntil.set(origin, Date.now() + SILENCE_MS);
    throw failed('CloudUnavailable', 'it does not answer', cause);
  } finally {
    await dispatcher.close();
  }
}

/** Of an answer only what providers say for people: https://www.rfc-editor.org/rfc/rfc7591#section-3.2.2 */
function reasonIn(text: string): string {
  const { error, error_description } = (jsonOfInOpenid(text) ?? {}) as Readonly<Record<string, unknown>>;
  return [error, error_description].filter((one) => typeof one === 'string').join(': ');
}

function read<S extends z.ZodType>(schema: S, text: string, url: string): z.output<S> {
  const parsed = schema.safeParse(jsonOfInOpenid(text));
  if (parsed.success) return parsed.data;
  // What it did say may be a secret.
  const lacking = parsed.error.issues.map(({ path }) => path.join('.')).join(', ');
  throw new ZonewrightError('CloudRefused', `Cannot use the answer of "${url}": it lacks ${lacking}`);
}

function jsonOfInOpenid(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
