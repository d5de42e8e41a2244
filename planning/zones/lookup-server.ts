/** A read-only API server on loopback for Helm's `lookup` and `.Capabilities`. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFile, mkdtempDisposable } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Lookup } from '../../domain/applications/charts.ts';
import { isSameSecret, type SecretValue } from '../../domain/zone/kubernetes/kept-values.ts';

export interface Capabilities {
  readonly kubernetesVersion: string;
  /** In the forms of `.Capabilities.APIVersions`. */
  readonly apis: readonly string[];
}

export interface LookupCluster extends Capabilities {
  /** Returns `undefined` if the object does not exist. */
  readonly find: (lookup: Lookup) => Promise<object | undefined>;
}

export interface LookupResult<T> {
  readonly result: T;
  /** The values of the Secrets that were read. */
  readonly read: ReadonlySet<SecretValue>;
}

const NOT_FOUND = { apiVersion: 'v1', kind: 'Status', status: 'Failure', reason: 'NotFound', code: 404 };

/**
 * Serves the cluster while `use` runs. `use` gets an environment in which Helm can reach no other cluster.
 *
 * @throws the first error of `find`, in place of Helm's
 */
export async function withLookupServer<T>(
  cluster: LookupCluster,
  use: (env: NodeJS.ProcessEnv) => Promise<T>,
): Promise<T> {
  // Keeps other local users out. Kubernetes clients send no token over plain HTTP.
  const prefix = `/${randomUUID()}`;
  const failures: unknown[] = [];
  const answer = async ({ method, url = '' }: IncomingMessage): Promise<[status: number, body: object]> => {
    const path = url.slice(prefix.length).replace(/\?.*/, '');
    if (method !== 'GET' || !url.startsWith(`${prefix}/`)) return [404, NOT_FOUND];
    const body = discovery(cluster, path) ?? (await objectAt(cluster, path));
    return body ? [200, body] : [404, NOT_FOUND];
  };
  const server = createServer((request, response) => {
    void answer(request)
      .catch((error: unknown) => (failures.push(error), [403, {}] as const))
      .then(([status, body]) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
      );
  });
  await using folder = await mkdtempDisposable(join(tmpdir(), 'zonewright-lookup-'));
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`;
    return await use(await environmentFor(url, folder.path));
  } catch (error) {
    throw failures[0] ?? error;
  } finally {
    server.close();
  }
}

/** Serves a cluster that has only these Secrets. */
export async function withServedSecrets<T>(
  { secrets, ...capabilities }: Capabilities & { readonly secrets: readonly SecretValue[] },
  use: (env: NodeJS.ProcessEnv) => Promise<T>,
): Promise<LookupResult<T>> {
  const read = new Set<SecretValue>();
  const find = async (lookup: Lookup): Promise<object | undefined> => secretAt(secrets, lookup, read);
  return { result: await withLookupServer({ ...capabilities, find }, use), read };
}

async function environmentFor(server: string, folder: string): Promise<NodeJS.ProcessEnv> {
  const KUBECONFIG = join(folder, 'kubeconfig');
  const config = {
    clusters: [{ name: 'lookup', cluster: { server } }],
    contexts: [{ name: 'lookup', context: { cluster: 'lookup' } }],
    'current-context': 'lookup',
  };
  await writeFile(KUBECONFIG, JSON.stringify(config), { mode: 0o600 });
  const inherited = Object.entries(process.env).filter(([name]) => !/^(HELM_)?KUBE/.test(name));
  return { ...Object.fromEntries(inherited), KUBECONFIG, KUBECACHEDIR: folder, HELM_DRIVER: 'secret' };
}

const resourceOf = (kind: string): string => `${kind.toLowerCase()}s`;

function discovery({ kubernetesVersion, apis }: Capabilities, path: string): object | undefined {
  const types = [...new Set(apis)].flatMap((api) => {
    const [, groupVersion = '', kind] = /^(.+)\/([A-Z]\w*)$/.exec(api) ?? [];
    return kind === undefined ? [] : [{ groupVersion, kind }];
  });
  const [major, minor] = kubernetesVersion.replace(/^v/, '').split('.');
  if (path === '/version') return { major, minor, gitVersion: kubernetesVersion.replace(/^v?/, 'v') };
  if (path === '/api') return { kind: 'APIVersions', versions: ['v1'] };
  if (path === '/apis') {
    const named = [...new Set(types.map((type) => type.groupVersion))].filter((one) => one.includes('/'));
    const groups = [...Map.groupBy(named, (one) => one.split('/')[0])].map(([name, versions]) => ({
      name,
      versions: versions.map((groupVersion) => ({ groupVersion, version: groupVersion.split('/')[1] })),
    }));
    return { kind: 'APIGroupList', groups };
  }
  // An unknown API has no kinds. Helm would fail the `lookup` if it did not exist.
  const [, core, other] = /^\/api\/(v1)$|^\/apis\/([^/]+\/[^/]+)$/.exec(path) ?? [];
  const groupVersion = core ?? other;
  if (groupVersion === undefined) return undefined;
  const resources = types
    .filter((type) => type.groupVersion === groupVersion)
    .map(({ kind }) => ({ name: resourceOf(kind), kind, namespaced: true, verbs: ['get', 'list'] }));
  return { kind: 'APIResourceList', groupVersion, resources };
}

const OBJECT_PATH = /^\/(?:api\/(v1)|apis\/([^/]+\/[^/]+))(?:\/namespaces\/([^/]+))?\/([^/]+)(?:\/([^/]+))?$/;

async function objectAt({ apis, find }: LookupCluster, path: string): Promise<object | undefined> {
  const [, core, other, namespace = '', resource, name = ''] = OBJECT_PATH.exec(path) ?? [];
  const apiVersion = core ?? other ?? '';
  const kind = apis
    .flatMap((api) => (api.startsWith(`${apiVersion}/`) ? api.slice(apiVersion.length + 1) : []))
    .find((one) => resourceOf(one) === resource);
  return kind === undefined
    ? undefined
    : find({ apiVersion, kind, namespace, name: decodeURIComponent(name) });
}

function secretAt(
  secrets: readonly SecretValue[],
  { apiVersion, kind, namespace, name }: Lookup,
  read: Set<SecretValue>,
): object | undefined {
  if (apiVersion !== 'v1' || kind !== 'Secret') return undefined;
  const values = secrets.filter((one) => isSameSecret({ namespace, name }, one));
  if (values.length === 0) return undefined;
  for (const one of values) read.add(one);
  const data = Object.fromEntries(values.map(({ key, value }) => [key, value]));
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { namespace, name, labels: {}, annotations: {} },
    data,
  };
}
