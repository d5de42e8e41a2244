/** Helpers for tests that restore objects between real API servers. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseAllDocuments } from 'yaml';
import { sendApiServerGetRequest, type KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { createCollectionClient, type ResourceType } from '../../activities/cloud/kubernetes/collections.ts';
import { kindOf, type ClusterObject } from '../../domain/objects/object.ts';
import { startControlPlane } from './control-plane.ts';
import { untilValue } from '../waiting.ts';

export const { signal } = new AbortController();

export type TestCluster = Awaited<ReturnType<typeof startCluster>>;

async function waitUntilReady(access: KubernetesAccess): Promise<void> {
  const status = () => sendApiServerGetRequest(access, '/readyz', signal).catch(() => undefined);
  await untilValue(async () => (await status())?.status === 200, Boolean, 120, 200);
}

/** Starts etcd and an API server. No controller runs. Objects are named as in plans: `ConfigMap shop/prices`. */
export async function startCluster() {
  const plane = await startControlPlane();
  await waitUntilReady(plane.access.kubernetes);
  const api = createCollectionClient(plane.access.kubernetes, signal);
  let types: ResourceType[] = [];
  async function typeOf(kind: string): Promise<ResourceType> {
    const find = () => types.find((type) => kindOf(type) === kind);
    if (find() === undefined) types = await api.types();
    return find() ?? assert.fail(`no kind ${kind}`);
  }
  async function find(fullName: string): Promise<ClusterObject | undefined> {
    const [kind = '', path = ''] = fullName.split(' ');
    const [name = '', namespace] = path.split('/').toReversed();
    return api.read(await typeOf(kind), { name, namespace });
  }
  const get = async (name: string): Promise<ClusterObject> => (await find(name)) ?? assert.fail(`no ${name}`);
  async function patch(name: string, changes: object): Promise<void> {
    const object = await get(name);
    await api.patch(await typeOf(kindOf(object)), object, changes);
  }
  return {
    ...plane,
    api,
    find,
    get,
    patch,
    /** Creates the objects of a YAML text, as a user would. */
    async create(yaml: string, namespace?: string): Promise<void> {
      for (const document of parseAllDocuments(yaml)) {
        const object = document.toJS() as ClusterObject;
        const type = await typeOf(kindOf(object));
        const metadata = { ...(type.namespaced ? { namespace } : {}), ...object.metadata };
        // A new definition takes a moment to be served.
        for (let tries = 1; ; tries++) {
          const error = await api.create(type, { ...object, metadata }).then(
            () => undefined,
            (thrown: Error & { code: number }) => thrown,
          );
          if (error === undefined) break;
          if (error.code !== 404 || tries === 50) throw error;
          await sleep(100);
        }
      }
    },
    /** Deletes objects. With `finish`, also removes their finalizers, as their controllers would. */
    async remove(names: readonly string[], { finish = true } = {}): Promise<void> {
      for (const name of names) {
        const object = await get(name);
        await api.remove(await typeOf(kindOf(object)), object);
        if (finish && (await find(name))) await patch(name, { metadata: { finalizers: null } });
      }
    },
  };
}

/** One YAML document. `metadata` is added to the name, and `body` to the top level. */
export const yamlOf = (type: string, name: string, body = '', metadata = ''): string => {
  const [kind, apiVersion = 'v1'] = type.split(' ');
  return `---\n{ apiVersion: ${apiVersion}, kind: ${kind}, metadata: { name: "${name}", ${metadata} }, ${body} }\n`;
};

export const podTemplate = (app: string, spec = '', image = 'app:1'): string =>
  `template: { metadata: { labels: { app: ${app} } }, spec: { containers: [{ name: app, image: "${image}" }], ${spec} } }`;

export const workload = (kind: string, name: string, app = name, spec = '', image?: string): string =>
  yamlOf(
    `${kind} apps/v1`,
    name,
    `spec: { selector: { matchLabels: { app: ${app} } }, ${podTemplate(app, spec, image)} }`,
  );

export const definition = (kind: string, more = ''): string => {
  const plural = `${kind.toLowerCase()}s`;
  const schema = 'schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }';
  return yamlOf(
    'CustomResourceDefinition apiextensions.k8s.io/v1',
    `${plural}.example.com`,
    `spec: { group: example.com, scope: Namespaced, names: { kind: ${kind}, plural: ${plural} },
      versions: [{ name: v1, served: true, storage: true, ${schema} }], ${more} }`,
  );
};
