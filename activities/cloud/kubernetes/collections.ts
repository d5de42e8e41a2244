/** Lists and writes whole objects of every kind that an API server serves, for restores. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiException } from '@kubernetes/client-node';
import { fetch } from 'undici';
import { parseExactJson, stringifyExactJson } from '../../../domain/input/exact-json.ts';
import {
  isCustomResource,
  kindOf,
  listAt,
  type ClusterObject,
  type ObjectIdentity,
} from '../../../domain/objects/object.ts';
import { RESTORE_FIELD_MANAGER } from '../../../domain/objects/portable.ts';
import { assertMayMutate } from '../mutation-guard.ts';
import { valueAt } from '../../../domain/unknown-values.ts';
import { apiServerConnectionPool, type KubernetesAccess } from './client.ts';
import { undefinedIf404 } from './errors.ts';

/** One version of a kind. */
export interface ResourceType {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
}

interface Discovery {
  readonly items: readonly {
    readonly metadata: { readonly name?: string };
    readonly versions?: readonly {
      readonly version: string;
      readonly resources?: readonly {
        readonly resource: string;
        readonly responseKind?: { readonly kind: string };
        readonly scope: string;
        readonly verbs?: readonly string[];
      }[];
    }[];
  }[];
}

interface Page {
  readonly metadata: { readonly continue?: string };
  readonly items: readonly ClusterObject[];
}

const DISCOVERY = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const PAGE_SIZE = 250;
/** The timeout makes a hanging webhook fail its own object, before the connection pool gives up on the request. */
const WRITER = `fieldManager=${RESTORE_FIELD_MANAGER}&timeout=14s`;

const DEFINITIONS: ResourceType = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  plural: 'customresourcedefinitions',
  namespaced: false,
};

/** The types that a CustomResourceDefinition serves. The stored version is first, since it needs no conversion webhook. */
export const typesOfDefinition = (definition: ClusterObject): ResourceType[] =>
  listAt(definition, 'spec', 'versions')
    .filter(({ served }) => served)
    .toSorted((a, b) => Number(b['storage']) - Number(a['storage']))
    .map(({ name }) => ({
      apiVersion: `${valueAt(definition, 'spec.group') as string}/${name as string}`,
      kind: valueAt(definition, 'spec.names.kind') as string,
      plural: valueAt(definition, 'spec.names.plural') as string,
      namespaced: valueAt(definition, 'spec.scope') === 'Namespaced',
    }));

/** Keeps the first version of each kind. */
export const oneVersionEach = (types: readonly ResourceType[]): ResourceType[] =>
  [...Map.groupBy(types, kindOf).values()].flatMap((versions) => versions.slice(0, 1));

const discoveredTypes = ({ items }: Discovery): ResourceType[] =>
  items.flatMap(({ metadata: { name: group }, versions = [] }) =>
    versions.flatMap(({ version, resources = [] }) =>
      resources
        .filter(({ verbs = [] }) => verbs.includes('list') && verbs.includes('create'))
        .map(({ resource, responseKind, scope }) => ({
          apiVersion: group ? `${group}/${version}` : version,
          kind: responseKind?.kind ?? '',
          plural: resource,
          namespaced: scope === 'Namespaced',
        })),
    ),
  );

const builtInTypesOf = (discovery: Discovery): ResourceType[] =>
  discoveredTypes(discovery).filter((type) => !isCustomResource(type));

const isEstablished = (definition: ClusterObject): boolean =>
  listAt(definition, 'status', 'conditions').some(
    ({ type, status }) => type === 'Established' && status === 'True',
  );

export function collectionPath({ apiVersion, plural, namespaced }: ResourceType, namespace?: string): string {
  const scope = namespaced && namespace !== undefined ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}${scope}/${plural}`;
}

const objectPath = (type: ResourceType, { namespace, name }: ObjectIdentity['metadata']): string =>
  `${collectionPath(type, namespace)}/${encodeURIComponent(name)}`;

export type CollectionClient = ReturnType<typeof createCollectionClient>;

/** Every method throws `ApiException` if the API server refuses. Its message can quote the object's content. */
export function createCollectionClient(access: KubernetesAccess, signal: AbortSignal) {
  const dispatcher = apiServerConnectionPool(access);
  async function send<T>(
    method: string,
    path: string,
    body?: object,
    accept = 'application/json',
  ): Promise<T> {
    const url = new URL(path, access.server);
    if (method !== 'GET' && !url.searchParams.has('dryRun'))
      await assertMayMutate(`${method} ${url.pathname}`);
    const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const response = await fetch(url, {
      method,
      signal,
      dispatcher,
      headers: { accept, 'content-type': contentType },
      ...(body && { body: stringifyExactJson(body) }),
    });
    const text = await response.text();
    if (response.ok) return parseExactJson(text) as T;
    throw new ApiException(response.status, text, text, Object.fromEntries(response.headers));
  }
  async function* list(type: ResourceType, namespace?: string): AsyncGenerator<ClusterObject> {
    let next = '';
    do {
      const query = `limit=${PAGE_SIZE}&continue=${encodeURIComponent(next)}`;
      const page = await send<Page>('GET', `${collectionPath(type, namespace)}?${query}`);
      for (const item of page.items) yield { ...item, apiVersion: type.apiVersion, kind: type.kind };
      next = page.metadata.continue ?? '';
    } while (next !== '');
  }
  const listAll = (type: ResourceType, namespace?: string): Promise<ClusterObject[]> =>
    Array.fromAsync(list(type, namespace));
  const options = (dryRun: boolean): string => (dryRun ? `${WRITER}&dryRun=All` : WRITER);
  return {
    list,
    listAll,

    /** Lists the types whose objects are stored in etcd. The preferred version of each kind comes first. */
    async types(): Promise<ResourceType[]> {
      const [core, groups, definitions] = await Promise.all([
        send<Discovery>('GET', '/api', undefined, DISCOVERY),
        send<Discovery>('GET', '/apis', undefined, DISCOVERY),
        listAll(DEFINITIONS),
      ]);
      return [...builtInTypesOf(core), ...builtInTypesOf(groups), ...definitions.flatMap(typesOfDefinition)];
    },

    /** An API server gets ready before its discovery lists the custom resources, and kubectl knows no others. */
    async waitUntilDiscovered(timeoutMs: number): Promise<void> {
      const deadline = Date.now() + timeoutMs;
      // A definition that is being deleted has no "create" verb.
      const definitions = (await listAll(DEFINITIONS)).filter(
        (one) => isEstablished(one) && !valueAt(one, 'metadata.deletionTimestamp'),
      );
      const wanted = definitions.flatMap(typesOfDefinition).map((type) => collectionPath(type));
      while (wanted.length > 0 && Date.now() < deadline) {
        const groups = await send<Discovery>('GET', '/apis', undefined, DISCOVERY);
        const listed = new Set(discoveredTypes(groups).map((type) => collectionPath(type)));
        if (wanted.every((path) => listed.has(path))) return;
        await sleep(100, undefined, { signal });
      }
    },

    read: (type: ResourceType, metadata: ObjectIdentity['metadata']): Promise<ClusterObject | undefined> =>
      undefinedIf404(send('GET', objectPath(type, metadata))),

    create: (type: ResourceType, object: ClusterObject, { dryRun = false } = {}): Promise<ClusterObject> =>
      send('POST', `${collectionPath(type, object.metadata.namespace)}?${options(dryRun)}`, object),

    update: (type: ResourceType, object: ClusterObject, { dryRun = false } = {}): Promise<ClusterObject> =>
      send('PUT', `${objectPath(type, object.metadata)}?${options(dryRun)}`, object),

    patch: (type: ResourceType, { metadata }: ObjectIdentity, patch: object): Promise<ClusterObject> =>
      send('PATCH', `${objectPath(type, metadata)}?${WRITER}`, patch),

    /** Deletes this very object, and not a later one with the same name. */
    remove: (type: ResourceType, { metadata }: ClusterObject): Promise<unknown> =>
      undefinedIf404(
        send('DELETE', objectPath(type, metadata), {
          propagationPolicy: 'Background',
          preconditions: { uid: metadata.uid },
        }),
      ),
  };
}
