/** Clients at an OpenID provider: dynamic registration (RFC 7591), and the management of what was registered (RFC 7592). */
import { Agent, fetch, ProxyAgent, type RequestInit } from 'undici';
import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';
import { proxyFor } from '../../domain/proxy.ts';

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
  const { error, error_description } = (jsonOf(text) ?? {}) as Readonly<Record<string, unknown>>;
  return [error, error_description].filter((one) => typeof one === 'string').join(': ');
}

function read<S extends z.ZodType>(schema: S, text: string, url: string): z.output<S> {
  const parsed = schema.safeParse(jsonOf(text));
  if (parsed.success) return parsed.data;
  // What it did say may be a secret.
  const lacking = parsed.error.issues.map(({ path }) => path.join('.')).join(', ');
  throw new ZonewrightError('CloudRefused', `Cannot use the answer of "${url}": it lacks ${lacking}`);
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
