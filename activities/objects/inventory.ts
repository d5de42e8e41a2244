/** Reads all objects of a cluster, whether it is running or restored from a backup. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isCustomResource, kindOf, type ClusterObject } from '../../domain/objects/object.ts';
import {
  clusterFactsOf,
  FACT_KINDS,
  TRANSIENT_KINDS,
  whyNotRestorable,
} from '../../domain/objects/selection.ts';
import { oneVersionEach, type CollectionClient, type ResourceType } from '../cloud/kubernetes/collections.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';

export interface InventoryOptions {
  /** Read only this namespace, its Namespace object and the PersistentVolumes (default: everything). */
  readonly namespace?: string | undefined;
  /** Called for each object. `whyNot` is set if the object is not worth restoring. */
  readonly visit: (object: ClusterObject, whyNot: string | undefined) => void;
}

export interface Inventory {
  /** The type in which each kind was read. */
  readonly types: readonly ResourceType[];
  readonly namespaces: readonly string[];
  /** The custom kinds that cannot be listed, usually because they need a conversion webhook. */
  readonly unreadable: readonly string[];
}

/** Visits the objects page by page, so that those which the caller does not keep take no memory. */
export async function visitObjects(
  api: CollectionClient,
  { namespace, visit }: InventoryOptions,
): Promise<Inventory> {
  const types = oneVersionEach(await api.types()).filter((type) => !TRANSIENT_KINDS.has(kindOf(type)));
  const factTypes = types.filter((type) => FACT_KINDS.includes(kindOf(type)));
  const basics = (await Promise.all(factTypes.map((type) => api.listAll(type)))).flat();
  const facts = clusterFactsOf(basics);
  const unreadable: string[] = [];
  for (const type of types) {
    const kind = kindOf(type);
    if (namespace !== undefined && !type.namespaced && kind !== 'Namespace' && kind !== 'PersistentVolume')
      continue;
    const objects = isCustomResource(type)
      ? await listCustom(api, type, namespace)
      : api.list(type, namespace);
    if (objects === undefined) unreadable.push(kind);
    for await (const object of objects ?? [])
      if (namespace === undefined || kind !== 'Namespace' || object.metadata.name === namespace)
        visit(object, whyNotRestorable(object, facts));
  }
  const namespaces = basics.filter(({ kind }) => kind === 'Namespace').map(({ metadata }) => metadata.name);
  return { types, namespaces, unreadable };
}

const RETRY_DELAYS_MS = [500, 1_000, 2_000];

/** Lists a custom kind, or returns `undefined`. It retries, because an API server sets each kind up on first use. */
async function listCustom(
  api: CollectionClient,
  type: ResourceType,
  namespace: string | undefined,
): Promise<ClusterObject[] | undefined> {
  for (const delayMs of [0, ...RETRY_DELAYS_MS]) {
    if (delayMs > 0) await sleep(delayMs);
    try {
      return await api.listAll(type, namespace);
    } catch (error) {
      if (httpStatusOfKubernetesError(error) === undefined) throw error;
    }
  }
  return undefined;
}
