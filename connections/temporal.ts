/** The typed Temporal client of a context. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { getCACertificates } from 'node:tls';
import type { Interceptor } from '@grpc/grpc-js';
import { Client, Connection, defaultGrpcRetryOptions, makeGrpcRetryInterceptor } from '@temporalio/client';
import type { ConnectionOptions } from '@temporalio/client';
import { endWhenClosed } from './closed-calls.ts';
import type { ZonewrightContext } from './contexts.ts';
import { ClientError, EXIT } from './errors.ts';
import { isTraced } from './traced.ts';

/** How long it may take until somebody listens. */
const CONNECT_TIMEOUT_MS = 5_000;
/** How long a server that listens may take to answer the first call: one that has just begun is slow. */
const FIRST_ANSWER_MS = 20_000;

/** What calls of a client go through: they are tried again, but not once the connection was closed. */
export const CALLS: Interceptor[] = [makeGrpcRetryInterceptor(defaultGrpcRetryOptions()), endWhenClosed];

/**
 * Connects to the context's Temporal; close with `client.connection.close()`.
 *
 * @throws {ClientError} naming the address when nobody answers there
 */
export async function connectTemporal(context: ZonewrightContext): Promise<Client> {
  const { address, namespace } = context.temporal;
  try {
    await probe(address);
    const connection = await Connection.connect({
      ...connectionOptions(context),
      connectTimeout: FIRST_ANSWER_MS,
      interceptors: CALLS,
      // Direct, as for workers. grpc-js would send even loopback connections to `https_proxy`.
      channelArgs: { 'grpc.enable_http_proxy': 0 },
    });
    const workflow = isTraced() ? [(await import('./tracing.ts')).startInSpan] : [];
    return new Client({ connection, namespace, interceptors: { workflow } });
  } catch (error) {
    throw unreachableTemporal(context, error);
  }
}

/** The error that clients and workers report when they cannot connect. */
export function unreachableTemporal({ name, temporal }: ZonewrightContext, cause: unknown): ClientError {
  return new ClientError(EXIT.usage, `Cannot reach Temporal at "${temporal.address}" (context "${name}")`, {
    cause,
    expectation: 'a Temporal server at this address; "zonewright context show" says where it comes from',
  });
}

/** gRPC tries again for as long as it may; where nobody listens that is known at once. */
function probe(address: string): Promise<void> {
  const at = address.lastIndexOf(':');
  const host = address.slice(0, at).replace(/^\[|\]$/g, '');
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: Number(address.slice(at + 1)), timeout: CONNECT_TIMEOUT_MS });
    socket.once('connect', () => resolve());
    socket.once('timeout', () => reject(new Error(`no answer within ${CONNECT_TIMEOUT_MS / 1000} s`)));
    socket.once('error', reject);
    socket.once('connect', () => socket.destroy());
    socket.once('timeout', () => socket.destroy());
  });
}

/** Address, TLS and API key of the context's Temporal, for clients and workers alike. */
export function connectionOptions({
  temporal,
}: ZonewrightContext): Pick<ConnectionOptions, 'address' | 'tls'> & { readonly apiKey?: string } {
  const { address, tls, apiKeyFile } = temporal;
  if (tls === undefined) return { address };
  const key = apiKeyFile === undefined ? {} : { apiKey: readFileSync(apiKeyFile, 'utf8').trim() };
  const { serverName, caFile, certFile, keyFile } = tls;
  const pair =
    certFile !== undefined && keyFile !== undefined
      ? { clientCertPair: { crt: readFileSync(certFile), key: readFileSync(keyFile) } }
      : {};
  return {
    address,
    ...key,
    tls: {
      ...(serverName === undefined ? {} : { serverNameOverride: serverName }),
      serverRootCACertificate: caFile === undefined ? knownAuthorities() : readFileSync(caFile),
      ...pair,
    },
  };
}

/**
 * Those that Node brings and those of the system. Left to themselves the client would trust only the first and the
 * worker only the second, of which a slim container has none.
 */
const knownAuthorities = (): Buffer =>
  Buffer.from([...new Set([...getCACertificates('default'), ...getCACertificates('system')])].join('\n'));
