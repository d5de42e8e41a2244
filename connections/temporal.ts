/** Connects to the Temporal server of a context. */
import { readFileSync } from 'node:fs';
import { getCACertificates } from 'node:tls';
import type { Interceptor } from '@grpc/grpc-js';
import { Client, Connection, defaultGrpcRetryOptions } from '@temporalio/client';
import type { ConnectionOptions, TLSConfig } from '@temporalio/client';
import { rememberContext } from './client-context.ts';
import { defaultPayloadConverter } from '@temporalio/common';
import { cancelIfConnectionClosed, retryUntilCancelled } from './closed-calls.ts';
import type { ZonewrightContext } from './contexts.ts';
import { ClientError } from './errors.ts';
import type { EncryptionCodec } from './payloads/codec.ts';
import { failureConverter } from './payloads/failure-converter.ts';
import { loadPayloadCodec } from './payloads/keys.ts';
import { refusingKeyUnknownToWorkers } from './payloads/worker-keys.ts';
import { proxyRefusalIn } from './proxy-refusal.ts';
import { isTracingEnabled } from './traced.ts';
import { probe } from './temporal-probe.ts';
import { ipAddressOf, PLACEHOLDER_SERVER_NAME } from './tls-server-name.ts';

/** Timeout for the first gRPC call. It is long because a Temporal server that has just started responds slowly. */
const FIRST_CALL_TIMEOUT_MS = 20_000;

/** gRPC interceptors that retry calls until the connection is closed. */
export const GRPC_INTERCEPTORS: Interceptor[] = [
  retryUntilCancelled(defaultGrpcRetryOptions()),
  cancelIfConnectionClosed,
];

/**
 * Connects to the context's Temporal; close with `client.connection.close()`.
 *
 * @param workerCodec the codec that a worker loaded with its own IAM role (default: load the context's payload keys)
 * @throws {ClientError} if the server is unreachable, or a payload key cannot be loaded
 */
export async function connectTemporal(
  context: ZonewrightContext,
  workerCodec?: EncryptionCodec,
): Promise<Client> {
  const codec = workerCodec ?? (await loadPayloadCodec(context));
  const { address, namespace } = context.temporal;
  try {
    await probe(address);
    const connection = await openConnection(context);
    const payloadCodecs = [
      workerCodec ?? refusingKeyUnknownToWorkers(codec, new Client({ connection, namespace })),
    ];
    const dataConverter = { payloadConverter: defaultPayloadConverter, failureConverter, payloadCodecs };
    const workflow = isTracingEnabled() ? [(await import('./tracing.ts')).tracingClientInterceptor] : [];
    return rememberContext(
      new Client({ connection, namespace, dataConverter, interceptors: { workflow } }),
      context,
    );
  } catch (error) {
    throw proxyRefusalIn(error) ?? temporalUnreachableError(context, error);
  }
}

async function openConnection(context: ZonewrightContext): Promise<Connection> {
  const { awsIdentity, tls } = context.temporal;
  if (awsIdentity) {
    // Loaded here, because it needs the AWS SDK.
    const { connectAsUser } = await import('./user-connection.ts');
    return connectAsUser(context, serverCas(tls?.caFile), FIRST_CALL_TIMEOUT_MS);
  }
  const host = tls?.serverName ?? context.temporal.address.replace(/:\d+$/, '');
  const ipAddress = tls && ipAddressOf(host);
  return Connection.connect({
    ...temporalConnectionOptions(context),
    ...(tls && ipAddress && { tls: { ...tlsCertificates(tls), verificationServerNames: [ipAddress] } }),
    connectTimeout: FIRST_CALL_TIMEOUT_MS,
    interceptors: GRPC_INTERCEPTORS,
    // Connect without a proxy, as workers do. grpc-js would otherwise send even loopback connections to `https_proxy`.
    channelArgs: {
      'grpc.enable_http_proxy': 0,
      ...(ipAddress && { 'grpc.ssl_target_name_override': PLACEHOLDER_SERVER_NAME }),
    },
  });
}

/** @throws {ClientError} for a user's context, through which no process can take tasks */
export function assertServerContext({ name, temporal }: ZonewrightContext): void {
  if (!temporal.awsIdentity) return;
  throw new ClientError(
    'usage',
    `Cannot run a server with context "${name}": it logs in to the control plane at "${temporal.address}" as a user`,
    {
      expectation: 'a context that connects to Temporal directly, without "temporal.awsIdentity"',
    },
  );
}

/** The error that clients and workers report when they cannot connect. */
export function temporalUnreachableError(context: ZonewrightContext, cause: unknown): ClientError {
  if (cause instanceof ClientError) return cause;
  const { name, temporal } = context;
  return new ClientError('usage', `Cannot reach Temporal at "${temporal.address}" (context "${name}")`, {
    cause,
    expectation: expectedServer(context),
  });
}

function expectedServer({ temporal, store }: ZonewrightContext): string {
  if (temporal.awsIdentity)
    return `a running control plane; if its address or CA has changed, run "zonewright context login --bucket ${store.bucket}"`;
  return temporal.embedded
    ? '"zonewright serve" running on this machine, because the context uses its embedded Temporal'
    : 'a Temporal server at this address; "zonewright context show" shows where the address is configured';
}

/** Address, TLS settings and API key of the context's Temporal, for both clients and workers. */
export function temporalConnectionOptions(
  context: ZonewrightContext,
): Pick<ConnectionOptions, 'address' | 'tls'> & { readonly apiKey?: string } {
  assertServerContext(context);
  const { address, tls, apiKeyFile } = context.temporal;
  if (tls === undefined) return { address };
  const key = apiKeyFile === undefined ? {} : { apiKey: readFileSync(apiKeyFile, 'utf8').trim() };
  const name = tls.serverName === undefined ? {} : { serverNameOverride: tls.serverName };
  return { address, ...key, tls: { ...name, ...tlsCertificates(tls) } };
}

function tlsCertificates({
  caFile,
  certFile,
  keyFile,
}: NonNullable<ZonewrightContext['temporal']['tls']>): TLSConfig {
  const pair =
    certFile !== undefined && keyFile !== undefined
      ? { clientCertPair: { crt: readFileSync(certFile), key: readFileSync(keyFile) } }
      : {};
  return { serverRootCACertificate: serverCas(caFile), ...pair };
}

const serverCas = (caFile: string | undefined): Buffer =>
  caFile === undefined ? trustedCas() : readFileSync(caFile);

/**
 * Node's bundled CAs plus the system's. By default the client would trust only Node's and the worker only the system's,
 * and a slim container has no system CAs.
 */
const trustedCas = (): Buffer =>
  Buffer.from([...new Set([...getCACertificates('default'), ...getCACertificates('system')])].join('\n'));
