/** Connects to the API server of a cluster that zonewright has not created. */
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { sendApiServerGetRequest, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { KubeconfigDispatcher } from './dispatcher.ts';
import { kubeconfigRefusal, readKubeconfig, type KubeconfigChoice } from './files.ts';

export interface ApiServerConnection {
  readonly access: { readonly server: string; readonly dispatcher: KubeconfigDispatcher };
  /** The paths of the kubeconfig, in the form of `KUBECONFIG`. */
  readonly files: string;
  readonly context: string;
  readonly version: string;
  /** The UID of the `kube-system` namespace. */
  readonly uid: string;
}

/** The caller closes the connections with `access.dispatcher.closeConnections`. */
export async function connectWithKubeconfig(
  choice: KubeconfigChoice,
  { usesProxyVariables = false } = {},
): Promise<ApiServerConnection> {
  const kubeconfig = readKubeconfig(choice);
  const { files, context, server } = kubeconfig;
  const access = {
    server: server.origin,
    dispatcher: new KubeconfigDispatcher(kubeconfig, usesProxyVariables),
  };
  await access.dispatcher
    .credentials()
    .catch((error: Error) => Promise.reject(kubeconfigRefusal(files, error.message)));
  const [{ gitVersion }, { metadata }] = await Promise.all([
    getJson<{ gitVersion: string }>(access, files, '/version'),
    getJson<{ metadata: { uid: string } }>(access, files, '/api/v1/namespaces/kube-system'),
  ]);
  const version = /\d+\.\d+\.\d+/.exec(gitVersion)?.[0] ?? gitVersion;
  return { access, files, context, version, uid: metadata.uid };
}

async function getJson<T>(access: KubernetesAccess, file: string, path: string): Promise<T> {
  const unavailable = (why: string): never => {
    throw new ZonewrightError(
      'CloudUnavailable',
      `Cannot reach the API server ${access.server} of the kubeconfig "${file}": ${why}`,
    );
  };
  const { status, body } = await sendApiServerGetRequest(access, path, AbortSignal.timeout(15_000)).catch(
    (error: unknown) => unavailable(reasonOf(error)),
  );
  if (status === 401)
    throw kubeconfigRefusal(file, `the API server returned 401 for ${path}; expected valid credentials`);
  if (status === 403)
    throw kubeconfigRefusal(
      file,
      `the API server returned 403 for ${path}; expected a user who may get it, such as a cluster-admin`,
    );
  return status === 200 ? (JSON.parse(body) as T) : unavailable(`it returned ${status} for ${path}`);
}
