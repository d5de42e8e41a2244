/**
 * Manages the OAuth 2.0 clients of services. The pki worker registers a client when the first machine needs its
 * secrets, and deletes it once no service uses it. Both follow the zone's services record, not a specific operation.
 */
import * as undici from 'undici';
import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';
import { proxyFor } from '../../domain/network/proxy.ts';
import { currentServicesRecord } from '../../domain/services/state/zone-state.ts';
import {
  oauth2ClientMetadata,
  oauth2RegistrationKey,
  OAUTH2_REGISTRATIONS_PREFIX,
  registrationSchema,
  type OAuth2Client,
  type OAuth2Registration,
} from '../../domain/services/spec/oauth2.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import type { Secret, SecretValues } from '../../domain/services/spec/secrets.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import { oauthRegistrationSecretName } from '../../domain/zone/spec/sign-in.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  deleteS3ObjectVersion,
  parseObjectJson,
  putObject,
  readObject,
  listObjectVersions,
  oldestVersionsFirst,
  type S3ObjectLocation,
} from '../cloud/store/objects.ts';
import { encryptWithKmsDataKey, decryptWithKmsDataKey } from '../cloud/store/sealing.ts';
import { readZoneServices } from '../cloud/store/services.ts';
import { readStoredSecret } from './stored-secrets.ts';
import { dispatcherThrough } from '../../connections/dispatchers.ts';

type Store = Pick<WorkerAwsClients, 's3' | 'kms'>;

export interface ServiceOAuth2Clients {
  readonly zone: string;
  readonly service: string;
  readonly provider: OpenidProvider;
  readonly declared: readonly OAuth2Client[];
}

/**
 * Registers a service's OAuth 2.0 clients with the OpenID provider, skipping those that are already registered.
 *
 * @throws {ZonewrightError} with the provider's error message
 */
export async function registerOAuth2Clients(
  store: Store,
  bucket: string,
  { zone, service, provider, declared }: ServiceOAuth2Clients,
  signal: AbortSignal,
): Promise<void> {
  for (const client of declared) {
    const name = { bucket, key: oauth2RegistrationKey(zone, service, client.version) };
    if ((await readObject(store.s3, name, signal)) !== undefined) continue;
    const initial = await readStoredSecret(
      store,
      bucket,
      { name: oauthRegistrationSecretName(zone) },
      signal,
    );
    const response = await registerOAuth2Client(
      provider,
      oauth2ClientMetadata(zone, service, client),
      initial?.value,
    );
    const { authority } = provider;
    const registration: OAuth2Registration = {
      clientId: response.client_id,
      clientSecret: response.client_secret,
      uri: response.registration_client_uri,
      token: response.registration_access_token,
      ...(authority === undefined ? {} : { authority }),
    };
    try {
      const sealed = await encryptWithKmsDataKey(
        store.kms,
        JSON.stringify(registration),
        encryptionContextOf(name),
        signal,
      );
      await putObject(
        store.s3,
        name,
        JSON.stringify(sealed),
        { ifNew: true },
        { signal, metadata: FORMAT_METADATA },
      );
    } catch (error) {
      // The write may have succeeded despite the error. Check first: deleting a client that is in use would break it.
      const stored = await readRegistration(store, name, signal);
      if (stored?.clientId !== registration.clientId) await unregister(registration);
      if (stored === undefined) throw error;
    }
  }
}

/** Returns a registered client's id or secret, or `undefined` if the secret does not belong to a client. */
export async function readOAuth2ClientSecret(
  store: Store,
  bucket: string,
  { zone, service }: Pick<ServiceOAuth2Clients, 'zone' | 'service'>,
  { name, version = '' }: Secret,
  signal: AbortSignal,
): Promise<SecretValues[number] | undefined> {
  const found = await readRegistration(
    store,
    { bucket, key: oauth2RegistrationKey(zone, service, version) },
    signal,
  );
  if (found === undefined) return undefined;
  return { name, version, value: name.endsWith('.client-id') ? found.clientId : found.clientSecret };
}

/**
 * Deletes from the OpenID provider the OAuth 2.0 clients that no service uses any more.
 *
 * @returns a message for each client that could not be deleted
 */
export async function deleteUnusedOAuth2Clients(
  store: Store,
  bucket: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const versions = await listObjectVersions(store.s3, bucket, OAUTH2_REGISTRATIONS_PREFIX, signal);
  const problems: string[] = [];
  for (const [key, all] of Map.groupBy(versions, (one) => one.key)) {
    const name = { bucket, key };
    try {
      if (await isUsed(store, name, signal)) continue;
      const found = await readRegistration(store, name, signal);
      const isGone = found === undefined || (await unregister(found));
      for (const { versionId } of oldestVersionsFirst(all))
        await deleteS3ObjectVersion(store.s3, name, versionId, signal);
      if (!isGone) problems.push(`"${key}": remove client "${found.clientId}" at its provider by hand`);
    } catch (error) {
      problems.push((error as Error).message);
    }
  }
  return problems;
}

/** Deletes an OAuth 2.0 client from its provider. Returns false if the provider does not support deletion. */
async function unregister({ uri, token, authority }: OAuth2Registration): Promise<boolean> {
  if (uri === undefined || token === undefined) return false;
  await deregisterOAuth2Client(uri, token, authority);
  return true;
}

/** True if a service in the services record uses the client. The record is updated before machines get secrets. */
async function isUsed(
  { s3 }: Store,
  { bucket, key }: S3ObjectLocation,
  signal: AbortSignal,
): Promise<boolean> {
  const [zone = '', service = '', file = ''] = key.slice(OAUTH2_REGISTRATIONS_PREFIX.length).split('/');
  const { manifest, stored } = await readZoneServices(s3, { bucket, zone }, signal);
  const recorded = currentServicesRecord(manifest, stored?.record).services[service];
  if (manifest.state === 'destroyed' || recorded === undefined) return false;
  return secretsOf(recorded).some(({ version }) => file === `${version}.json`);
}

async function readRegistration(
  { s3, kms }: Store,
  name: S3ObjectLocation,
  signal: AbortSignal,
): Promise<OAuth2Registration | undefined> {
  const found = await readObject(s3, name, signal);
  if (found === undefined) return undefined;
  const text = await decryptWithKmsDataKey(
    kms,
    parseObjectJson(found.text, name),
    encryptionContextOf(name),
    signal,
  );
  return parseStoredJsonText(registrationSchema, text, `"${name.key}"`);
}

/** Returns the KMS encryption context for a registration, so a copy at another location cannot be decrypted. */
const encryptionContextOf = ({ bucket, key }: S3ObjectLocation): string => `${bucket}/${key}`;

// Requests to the OpenID provider: dynamic client registration (RFC 7591) and client management (RFC 7592).

export interface OpenidProvider {
  readonly issuer: string;
  /** PEM CA certificate that verifies the provider's HTTPS endpoint. Default: the public CAs. */
  readonly authority?: string | undefined;
}

const providerSchema = z.object({ registration_endpoint: z.url() });
/** The provider's registration response. Lenient, because the client already exists and its id must not be lost. */
const registeredSchema = z.object({
  client_id: z.string().min(1),
  client_secret: z.string().default(''),
  // Only present if the provider supports client management.
  registration_client_uri: z.url().optional(),
  registration_access_token: z.string().optional(),
});
export type ClientRegistrationResponse = z.output<typeof registeredSchema>;

const REQUEST_TIMEOUT_MS = 10_000;
/** How long to skip an OpenID provider that did not respond, so that it does not delay other machines' requests. */
const BACKOFF_MS = 60_000;
const backoffUntil = new Map<string, number>();

/**
 * Registers one OAuth 2.0 client with an OpenID provider (RFC 7591).
 *
 * @param token initial access token, if the provider requires one
 * @throws {ZonewrightError} `CloudRefused` with the provider's error, or `CloudUnavailable` if it does not respond
 */
export async function registerOAuth2Client(
  { issuer, authority }: OpenidProvider,
  metadata: object,
  token: string | undefined,
): Promise<ClientRegistrationResponse> {
  const discoveryUrl = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const provider = await callProvider(
    'discover the client registration endpoint',
    discoveryUrl,
    {},
    [200],
    authority,
  );
  const { registration_endpoint: endpoint } = read(providerSchema, provider, discoveryUrl);
  const headers = {
    'content-type': 'application/json',
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  const request = { method: 'POST', headers, body: JSON.stringify(metadata) };
  return read(
    registeredSchema,
    await callProvider('register a client', endpoint, request, [201], authority),
    endpoint,
  );
}

/** Deletes an OAuth 2.0 client (RFC 7592). Succeeds if it is already deleted, which the provider reports as 401. */
export async function deregisterOAuth2Client(uri: string, token: string, authority?: string): Promise<void> {
  const request = { method: 'DELETE', headers: { authorization: `Bearer ${token}` } };
  await callProvider('remove a client', uri, request, [204, 401, 404], authority);
}

async function callProvider(
  what: string,
  url: string,
  request: undici.RequestInit,
  expected: readonly number[],
  authority: string | undefined,
): Promise<string> {
  const failed = (type: 'CloudRefused' | 'CloudUnavailable', because: string, cause?: unknown) =>
    new ZonewrightError(type, `Cannot ${what} at "${url}": ${because}`, { cause });
  const { origin } = new URL(url);
  if ((backoffUntil.get(origin) ?? 0) > Date.now())
    throw failed('CloudUnavailable', 'it did not respond to a recent request');
  const tls = authority === undefined ? {} : { ca: authority };
  const dispatcher = dispatcherThrough(undici, proxyFor(url, process.env), { tls });
  try {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    // Do not follow redirects, which could leak the token.
    const answer = await undici.fetch(url, { ...request, dispatcher, redirect: 'error', signal });
    const text = await answer.text();
    if (expected.includes(answer.status)) return text;
    const isRetryable = answer.status >= 500 || answer.status === 429;
    throw failed(
      isRetryable ? 'CloudUnavailable' : 'CloudRefused',
      `${answer.status} ${reasonIn(text)}`.trim(),
    );
  } catch (cause) {
    if (cause instanceof ZonewrightError) throw cause;
    backoffUntil.set(origin, Date.now() + BACKOFF_MS);
    throw failed('CloudUnavailable', 'it does not respond', cause);
  } finally {
    await dispatcher.close();
  }
}

/** Extracts the standard error fields from a provider's response: https://www.rfc-editor.org/rfc/rfc7591#section-3.2.2 */
function reasonIn(text: string): string {
  const { error, error_description } = (tryParseJson(text) ?? {}) as Readonly<Record<string, unknown>>;
  return [error, error_description].filter((one) => typeof one === 'string').join(': ');
}

function read<S extends z.ZodType>(schema: S, text: string, url: string): z.output<S> {
  const parsed = schema.safeParse(tryParseJson(text));
  if (parsed.success) return parsed.data;
  // Do not quote the response, which may contain a secret.
  const lacking = parsed.error.issues.map(({ path }) => path.join('.')).join(', ');
  throw new ZonewrightError('CloudRefused', `Cannot use the response from "${url}": it lacks ${lacking}`);
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
