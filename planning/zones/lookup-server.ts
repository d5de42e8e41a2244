/** A read-only API server on loopback that holds a few Secrets, for Helm's `lookup`. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isSameSecret, type SecretValue } from '../../domain/zone/kubernetes/kept-values.ts';

export interface LookupCluster {
  readonly kubernetesVersion: string;
  /** In the forms of `.Capabilities.APIVersions`. */
  readonly apis: readonly string[];
  readonly secrets: readonly SecretValue[];
}

export interface LookupResult<T> {
  readonly result: T;
  /** The values of the Secrets that were read. */
  readonly read: ReadonlySet<SecretValue>;
}

const NOT_FOUND = { apiVersion: 'v1', kind: 'Status', status: 'Failure', reason: 'NotFound', code: 404 };

/** Serves the cluster while `use` runs. `use` gets an environment in which Helm can reach no other cluster. */
export async function withLookupServer<T>(
  cluster: LookupCluster,
  use: (env: NodeJS.ProcessEnv) => Promise<T>,
): Promise<LookupResult<T>> {
  // Keeps other local users out. Kubernetes clients send no token over plain HTTP.
  const prefix = `/${randomUUID()}`;
  const read = new Set<SecretValue>();
  const server = createServer(({ method, url = '' }, response) => {
    const isAllowed = method === 'GET' && url.startsWith(`${prefix}/`);
    const path = url.slice(prefix.length).replace(/\?.*/, '');
    const body = isAllowed ? (discovery(cluster, path) ?? secretsAt(cluster, path, read)) : undefined;
    response.writeHead(body ? 200 : 404, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body ?? NOT_FOUND));
  });
  const folder = await mkdtemp(join(tmpdir(), 'zonewright-lookup-'));
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}`;
    return { result: await use(await environmentFor(url, folder)), read };
  } finally {
    server.close();
    await rm(folder, { recursive: true, force: true });
  }
}

async function environmentFor(server: string, folder: string): Promise<NodeJS.ProcessEnv> {
  const KUBECONFIG = join(folder, 'kubeconfig');
  const config = {
    clusters: [{ name: 'lookup', cluster: { server } }],
    contexts: [{ name: 'lookup', context: { cluster: 'lookup' } }],
    'current-context': 'lookup',
  };
  await writeFile(KUBECONFIG, JSON.stringify(config));
  const inherited = Object.entries(process.env).filter(([name]) => !/^(HELM_)?KUBE/.test(name));
  return { ...Object.fromEntries(inherited), KUBECONFIG, KUBECACHEDIR: folder, HELM_DRIVER: 'secret' };
}

function discovery({ kubernetesVersion, apis }: LookupCluster, path: string): object | undefined {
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
    .map(({ kind }) => ({ name: `${kind.toLowerCase()}s`, kind, namespaced: true, verbs: ['get', 'list'] }));
  return { kind: 'APIResourceList', groupVersion, resources };
}

function secretsAt({ secrets }: LookupCluster, path: string, read: Set<SecretValue>): object | undefined {
  const [, namespace = '', name = ''] = /^\/api\/v1\/namespaces\/([^/]+)\/secrets\/([^/]+)$/.exec(path) ?? [];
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
