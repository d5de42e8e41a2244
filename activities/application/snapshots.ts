/** Before a release changes an object, it saves the object in a Secret. An undo puts back exactly what was there. */
import { gunzipSync, gzipSync } from 'node:zlib';
import pMap from 'p-map';
import { objectDifferenceLines } from '../../domain/applications/difference.ts';
import { valueAt, mapAt } from '../../domain/applications/references.ts';
import { sha256Hex, isEqualJson } from '../../domain/hash.ts';
import { MANAGED_BY_LABEL } from '../../domain/services/kubernetes/objects.ts';
import type { KubernetesObject, ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { withoutContent } from '../cloud/kubernetes/objects-api.ts';
import {
  APPLICATION_LABEL,
  CONCURRENT_REQUESTS,
  RECORDS_NAMESPACE,
  type ApplicationCluster,
  type LiveObject,
} from './cluster.ts';

const OPERATION_LABEL = 'zonewright.dev/release';
const SECRETS = { apiVersion: 'v1', kind: 'Secret', namespace: RECORDS_NAMESPACE };

export interface Snapshot {
  readonly ref: ObjectRef;
  /** Absent if the release creates the object. */
  readonly before?: LiveObject | undefined;
  /** Set if the object decides which version gets requests. Such an object is restored before the user is asked about a failure. */
  readonly movesTraffic?: boolean;
  /** Set for a Deployment whose count an autoscaler controls. */
  readonly keepsReplicas?: boolean;
}

export class Snapshots {
  readonly #cluster: ApplicationCluster;
  readonly #operation: string;

  constructor(cluster: ApplicationCluster, operation: string) {
    this.#cluster = cluster;
    this.#operation = sha256Hex(operation).slice(0, 16);
  }

  /** Only the first snapshot of an object counts, so a retry does not save the release's own change. */
  async save(snapshot: Snapshot): Promise<void> {
    const { apiVersion, kind, namespace, name } = snapshot.ref;
    const id = sha256Hex([this.#cluster.application, apiVersion, kind, namespace, name].join(' ')).slice(
      0,
      16,
    );
    const labels = {
      ...MANAGED_BY_LABEL,
      [APPLICATION_LABEL]: this.#cluster.application,
      [OPERATION_LABEL]: this.#operation,
    };
    const metadata = { name: `zonewright-undo-${this.#operation}-${id}`, labels };
    const data = { snapshot: gzipSync(JSON.stringify(snapshot)).toString('base64') };
    await this.#cluster.api.create({ apiVersion: 'v1', kind: 'Secret', metadata, data }, RECORDS_NAMESPACE);
  }

  async all(): Promise<Snapshot[]> {
    const secrets = await this.#cluster.list(SECRETS, this.#selector);
    const texts = secrets.map((one) =>
      gunzipSync(Buffer.from(String(valueAt(one, 'data.snapshot')), 'base64')),
    );
    return texts.map((text) => JSON.parse(text.toString()) as Snapshot);
  }

  /** Puts back an object that existed before. */
  async restore({ ref, before, keepsReplicas }: Snapshot): Promise<void> {
    if (before === undefined) return;
    const [{ api }, live] = [this.#cluster, await this.#cluster.read(ref)];
    const { managedFields, ...metadata } = before.metadata;
    const replicas = keepsReplicas &&
      live && { spec: { ...(before['spec'] as object), replicas: valueAt(live, 'spec.replicas') } };
    const identity = { uid: live?.metadata.uid, resourceVersion: live?.metadata.resourceVersion };
    const object: KubernetesObject = { ...before, ...replicas, metadata: { ...metadata, ...identity } };
    try {
      if (live === undefined) await api.create(object, ref.namespace ?? '');
      else if (!isSame(live, object)) await api.replace(object, ref.namespace ?? '');
      // Restore the field managers too. Otherwise a later server-side apply could never remove the restored fields.
      await api.patch(ref, { metadata: { managedFields } });
    } catch (error) {
      throw ref.kind === 'Secret' ? withoutContent(error) : error;
    }
  }

  /** @param whose `all` includes the snapshots that kept or terminated releases have left */
  async discard(whose: 'own' | 'all'): Promise<void> {
    const selector = whose === 'own' ? this.#selector : `${APPLICATION_LABEL}=${this.#cluster.application}`;
    const secrets = await this.#cluster.list(SECRETS, selector);
    await pMap(
      secrets,
      ({ metadata: { name } }) => this.#cluster.api.remove({ ...SECRETS, name }),
      CONCURRENT_REQUESTS,
    );
  }

  get #selector(): string {
    return `${APPLICATION_LABEL}=${this.#cluster.application},${OPERATION_LABEL}=${this.#operation}`;
  }
}

const isSame = (live: KubernetesObject, object: KubernetesObject): boolean =>
  objectDifferenceLines(live, object).length === 0 &&
  isEqualJson(annotationKeys(live), annotationKeys(object));

const annotationKeys = (object: KubernetesObject): string[] =>
  Object.keys(mapAt(object, 'metadata.annotations')).toSorted();
