/** The admission webhook for `awsRoles`. It runs as the control plane's user, and uses that user's certificates. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import { json } from 'node:stream/consumers';
import { AWS_ROLES_WEBHOOK } from '../../domain/machines/aws-roles.ts';
import type { MachineFiles } from '../host/files.ts';
import { KubernetesApi, ApiServerError } from '../host/kubernetes.ts';
import { retry } from '../../connections/retry.ts';
import { awsRolePatch, type Annotated, type Pod, envSourcesOf, type EnvSource } from './patch.ts';

const KEY_PAIR = '/etc/kubernetes/pki/apiserver';
/** Shorter than the API server's 10 seconds, so that the refusal can say why. */
const LOOKUP_TIMEOUT_MS = 8_000;

interface Review {
  readonly request: { readonly uid: string; readonly namespace: string; readonly object: Pod };
}

export async function startAwsRolesWebhook(files: MachineFiles, region: string): Promise<Server> {
  const api = new KubernetesApi(files.at('/etc/kubernetes/controller-manager.kubeconfig'));
  const server = createServer(async (incoming, outgoing) => {
    try {
      const { request } = (await json(incoming)) as Review;
      const response = { uid: request.uid, ...(await admit(api, request, region)) };
      outgoing.setHeader('content-type', 'application/json');
      outgoing.end(JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response }));
    } catch {
      outgoing.writeHead(400).end('expected an AdmissionReview of a pod');
    }
  });
  // Read for each connection, so that neither a renewal nor a rotation needs a restart.
  server.prependListener('connection', () => {
    try {
      server.setSecureContext({ cert: files.read(`${KEY_PAIR}.crt`), key: files.read(`${KEY_PAIR}.key`) });
    } catch (error) {
      console.error(`keeping the previous certificate: ${String(error)}`);
    }
  });
  // The API server must be the one that closes an idle connection, or a request could be lost.
  server.keepAliveTimeout = 0;
  await once(server.listen({ ...AWS_ROLES_WEBHOOK }), 'listening');
  return server;
}

async function admit(
  api: KubernetesApi,
  { namespace, object: pod }: Review['request'],
  region: string,
): Promise<object> {
  const name = pod.spec.serviceAccountName;
  if (!name) return { allowed: true };
  try {
    // Not cached, because a service account and its first pod are often created in the same second.
    const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/serviceaccounts/${encodeURIComponent(name)}`;
    const signal = AbortSignal.timeout(LOOKUP_TIMEOUT_MS);
    const account = (await api.get(path, signal)) as Annotated;
    const keys = envSourcesOf(pod, account).map(
      async (source) => [source, await keysOf(api, namespace, source, signal)] as const,
    );
    const patch = awsRolePatch(pod, account, region, new Map(await Promise.all(keys)));
    if (patch.length === 0) return { allowed: true };
    return {
      allowed: true,
      patchType: 'JSONPatch',
      patch: Buffer.from(JSON.stringify(patch)).toString('base64'),
    };
  } catch (error) {
    // The pod's controller tries again, whereas a pod without its role would stay broken.
    const message = `Cannot find the AWS role of service account "${name}": ${String(error)}`;
    return { allowed: false, status: { code: 503, message } };
  }
}

/** How long to wait for a missing source: "kubectl apply" may create a Deployment just before its ConfigMap. */
const SOURCE_WAIT_MS = 2_000;

async function keysOf(
  api: KubernetesApi,
  namespace: string,
  { configMapRef, secretRef }: EnvSource,
  signal: AbortSignal,
): Promise<string[]> {
  const { name, optional = false } = configMapRef ?? secretRef ?? {};
  if (!name) return [];
  const resource = configMapRef ? 'configmaps' : 'secrets';
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/${resource}/${encodeURIComponent(name)}`;
  const isMissing = (error: unknown): boolean => error instanceof ApiServerError && error.status === 404;
  const policy = { giveUpMs: optional ? 0 : SOURCE_WAIT_MS, pauseMs: 200, isRetryable: isMissing };
  try {
    const { data = {} } = (await retry(() => api.get(path, signal), policy)) as { readonly data?: object };
    return Object.keys(data);
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}
