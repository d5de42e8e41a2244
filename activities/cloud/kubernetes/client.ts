import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import {
  AppsV1Api,
  AuthorizationV1Api,
  AutoscalingV2Api,
  BatchV1Api,
  CoordinationV1Api,
  CoreV1Api,
  createConfiguration,
  PatchStrategy,
  PolicyV1Api,
  ServerConfiguration,
  type RequestContext,
} from '@kubernetes/client-node';
import { Agent, fetch, type Dispatcher } from 'undici';
import { assertMayMutate } from '../mutation-guard.ts';

/** Connection settings for a zone's API server. The Temporal worker uses its machine's certificate. */
export interface CertificateAccess {
  /** `https://<address>:6443` */
  readonly server: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** A connection that a kubeconfig describes. Its dispatcher adds the credentials. */
export interface KubeconfigAccess {
  readonly server: string;
  readonly dispatcher: Dispatcher;
}

export type KubernetesAccess = CertificateAccess | KubeconfigAccess;

/** Creates the API clients that activities use. `signal` aborts all their requests. */
export function connectKubernetes(access: KubernetesAccess, signal: AbortSignal) {
  const configuration = createConfiguration({
    baseServer: new ServerConfiguration(access.server, {}),
    promiseMiddleware: [
      {
        pre: async (context: RequestContext) => {
          context.setSignal(signal);
          context.setDispatcher(apiServerConnectionPool(access));
          const method = context.getHttpMethod().toString();
          if (method === 'PATCH') context.setHeaderParam('Content-Type', PatchStrategy.MergePatch);
          if (method !== 'GET') await assertMayMutate(`${method} ${new URL(context.getUrl()).pathname}`);
          return context;
        },
        post: async (context) => context,
      },
    ],
  });
  return {
    core: new CoreV1Api(configuration),
    coordination: new CoordinationV1Api(configuration),
    apps: new AppsV1Api(configuration),
    batch: new BatchV1Api(configuration),
    authorization: new AuthorizationV1Api(configuration),
    policy: new PolicyV1Api(configuration),
    autoscaling: new AutoscalingV2Api(configuration),
  };
}

/** Requests only metadata in watch events, because callers reread the objects after a change. */
const METADATA_ONLY = 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1';

/** Calls `onChange` once the watch is established and after every change. Returns when the server ends the watch. */
export async function watchKubernetesCollection(
  access: KubernetesAccess,
  path: string,
  signal: AbortSignal,
  onChange: () => void,
): Promise<void> {
  const url = new URL(path, access.server);
  url.searchParams.set('watch', '1');
  const response = await fetch(url, {
    signal,
    dispatcher: apiServerConnectionPool(access),
    headers: { accept: METADATA_ONLY },
  });
  if (!response.ok || response.body === null) throw new Error(`Cannot watch ${path}: ${response.status}`);
  onChange();
  for await (const _ of response.body) onChange();
}

export interface RawResponse {
  readonly status: number;
  readonly body: string;
}

/** Sends an authenticated GET for a non-resource path such as `/readyz?verbose`. */
export async function sendApiServerGetRequest(
  access: KubernetesAccess,
  path: string,
  signal: AbortSignal,
): Promise<RawResponse> {
  if ('dispatcher' in access) {
    const { statusCode, body } = await access.dispatcher.request({
      method: 'GET',
      origin: access.server,
      path,
      signal,
    });
    return { status: statusCode, body: await body.text() };
  }
  const options = {
    ca: readFileSync(access.caFile),
    cert: readFileSync(access.certFile),
    key: readFileSync(access.keyFile),
    agent: false as const,
    signal,
    timeout: 10_000,
  };
  return new Promise((resolve, reject) => {
    const call = request(new URL(path, access.server), options, (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part));
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, body: Buffer.concat(parts).toString('utf8') }),
      );
      response.on('error', reject);
    });
    call.on('timeout', () =>
      call.destroy(Object.assign(new Error('no response within 10 s'), { code: 'ETIMEDOUT' })),
    );
    call.on('error', reject);
    call.end();
  });
}

/** Timeout for response headers. A streamed body may be idle for longer. */
export const HEADERS_TIMEOUT_MS = 15_000;

interface Pool {
  readonly agent: Agent;
  /** The client and CA certificates that the agent was created with. */
  readonly certificates: string;
}
const pools = new Map<string, Pool>();

/**
 * Returns a shared connection pool for an API server, because a TLS handshake takes longer than most requests. Rereads
 * the certificate files on each call, so a renewed certificate takes effect without a restart.
 */
export function apiServerConnectionPool(access: KubernetesAccess): Dispatcher {
  if ('dispatcher' in access) return access.dispatcher;
  const { server, caFile, certFile, keyFile } = access;
  const ca = readFileSync(caFile);
  const cert = readFileSync(certFile);
  const key = readFileSync(keyFile);
  const certificates = `${cert.toString()}${ca.toString()}`;
  const name = `${server} ${certFile}`;
  const known = pools.get(name);
  if (known?.certificates === certificates) return known.agent;
  const agent = new Agent({ connect: { ca, cert, key }, headersTimeout: HEADERS_TIMEOUT_MS });
  pools.set(name, { agent, certificates });
  return agent;
}

/** Closes the connections to an API server that has stopped for good. */
export async function closeApiServerConnectionPool({ server, certFile }: CertificateAccess): Promise<void> {
  const name = `${server} ${certFile}`;
  await pools.get(name)?.agent.destroy();
  pools.delete(name);
}
