/** Connects to an attached cluster's API server with its kubeconfig. No error quotes the file, which holds a key. */
import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import type { Attachment } from '../../domain/attached-cluster.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { sendApiServerGetRequest, type KubernetesAccess } from '../cloud/kubernetes/client.ts';

export interface ApiServerConnection {
  readonly access: KubernetesAccess;
  readonly context: string;
  readonly version: string;
  /** The UID of the `kube-system` namespace. */
  readonly uid: string;
}

export const kubeconfigRefusal = (file: string, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot use the kubeconfig "${file}": ${why}`);

/** @param workDir a private, temporary folder for the certificates and the key */
export async function connectWithKubeconfig(
  { file, context }: NonNullable<Attachment['kubeconfig']>,
  workDir: string,
): Promise<ApiServerConnection> {
  const config = new KubeConfig();
  try {
    config.loadFromFile(file);
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    throw kubeconfigRefusal(file, syscall === undefined ? 'it is not a valid kubeconfig' : message);
  }
  if (context !== undefined) config.setCurrentContext(context);
  const access = await extractAccess(config, workDir).catch((error: Error) =>
    Promise.reject(kubeconfigRefusal(file, error.message)),
  );
  const [{ gitVersion }, { metadata }] = await Promise.all([
    getJson<{ gitVersion: string }>(access, file, '/version'),
    getJson<{ metadata: { uid: string } }>(access, file, '/api/v1/namespaces/kube-system'),
  ]);
  const version = /\d+\.\d+\.\d+/.exec(gitVersion)?.[0] ?? gitVersion;
  return { access, context: config.getCurrentContext(), version, uid: metadata.uid };
}

async function extractAccess(config: KubeConfig, workDir: string): Promise<KubernetesAccess> {
  const [cluster, user] = [config.getCurrentCluster(), config.getCurrentUser()];
  if (!cluster || !user)
    throw new Error(`it has no context "${config.getCurrentContext() ?? ''}" with a cluster and a user`);
  const extract = async (field: string, data?: string, path?: string): Promise<string> => {
    const pem = data ? Buffer.from(data, 'base64') : path && (await readFile(path));
    if (!pem)
      throw new Error(
        `it has no "${field}"; expected a CA and a client certificate, as in kubeadm's admin.conf`,
      );
    await writeFile(join(workDir, field), pem, { mode: 0o600 });
    return join(workDir, field);
  };
  const certFile = await extract('client-certificate', user.certData, user.certFile);
  const { validToDate } = new X509Certificate(await readFile(certFile));
  if (validToDate < new Date())
    throw new Error(`its client certificate expired at ${validToDate.toISOString()}`);
  const keyFile = await extract('client-key', user.keyData, user.keyFile);
  const caFile = await extract('certificate-authority', cluster.caData, cluster.caFile);
  return { server: cluster.server, caFile, certFile, keyFile };
}

async function getJson<T>(access: KubernetesAccess, file: string, path: string): Promise<T> {
  const unavailable = (why: string): never => {
    throw new ZonewrightError(
      'CloudUnavailable',
      `Cannot reach the API server ${access.server} of the kubeconfig "${file}": ${why}`,
    );
  };
  const { status, body } = await sendApiServerGetRequest(access, path, AbortSignal.timeout(15_000)).catch(
    (error: Error) => unavailable(error.message),
  );
  if (status === 401 || status === 403)
    throw kubeconfigRefusal(file, `the API server returned ${status} for ${path}; expected a cluster-admin`);
  return status === 200 ? (JSON.parse(body) as T) : unavailable(`it returned ${status} for ${path}`);
}
