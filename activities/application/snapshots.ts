/** Before a release changes an object, it saves the object in a Secret. An undo takes back only the release's own changes. */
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
import { unionOfFields, withFieldsUndone } from '../../domain/applications/field-ownership.ts';
import { httpStatusOfKubernetesError, retryOnConflict } from '../cloud/kubernetes/errors.ts';
import {
  isInstaller,
  managersOf,
  ownershipOf,
  type ManagedFields,
} from '../cloud/kubernetes/field-managers.ts';

const OPERATION_LABEL = 'zonewright.dev/release';
const SECRETS = { apiVersion: 'v1', kind: 'Secret', namespace: RECORDS_NAMESPACE };

export interface Snapshot {
  readonly ref: ObjectRef;
  /** Absent if the release creates the object. */
  readonly before?: LiveObject | undefined;
  /** Set if the object decides which version runs or gets requests. Such an object is restored before the user is asked about a failure. */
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

  /** Puts back an object that existed before, unless another writer has deleted it. */
  async restore({ ref, before, keepsReplicas }: Snapshot): Promise<void> {
    if (before === undefined) return;
    const cluster = this.#cluster;
    const update = (write: (live: LiveObject) => Promise<unknown>): Promise<unknown> =>
      retryOnConflict(async () => {
        const live = await cluster.read(ref);
        return live && write(live);
      });
    const replaceWith = async (live: LiveObject, earlier: KubernetesObject): Promise<void> => {
      const object = withLiveState(earlier, live, { keepsReplicas, before });
      if (!isSame(live, object)) await cluster.api.replace(object, ref.namespace ?? '');
    };
    try {
      await update((live) =>
        replaceWith(live, withOthersChanges(before, live)).catch((error: unknown) => {
          // Another writer's change can depend on the release's, such as the mount of a new volume.
          if (httpStatusOfKubernetesError(error) !== 422) throw error;
          return replaceWith(live, before);
        }),
      );
      await update((live) => {
        const { resourceVersion } = live.metadata;
        return cluster.api.patch(ref, {
          metadata: { resourceVersion, managedFields: managersAfterUndo(before, live) },
        });
      });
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

const isOwn = ({ manager }: ManagedFields): boolean => manager.startsWith('zonewright');

/** The release has taken over the fields of kubectl and Helm, so it is the release that has removed them. */
const withOthersChanges = (before: LiveObject, live: LiveObject): KubernetesObject =>
  withFieldsUndone(live, before, [
    ownershipOf(live, isOwn),
    ownershipOf(before, (one) => isOwn(one) || isInstaller(one)),
  ]) as KubernetesObject;

function withLiveState(
  earlier: KubernetesObject,
  live: LiveObject,
  { keepsReplicas, before }: { readonly keepsReplicas: boolean | undefined; readonly before: LiveObject },
): KubernetesObject {
  const { labels, annotations, finalizers, ownerReferences } = earlier.metadata;
  const spec = earlier['spec'] && {
    ...mapAt(earlier, 'spec'),
    ...(keepsReplicas && { replicas: valueAt(live, 'spec.replicas') }),
    // A handover ends a user's pause.
    ...(valueAt(before, 'spec.paused') === true && { paused: true }),
  };
  return {
    ...earlier,
    spec,
    metadata: { ...live.metadata, labels, annotations, finalizers, ownerReferences },
  };
}

/** Without their earlier managers, a later server-side apply could never remove the restored fields. */
function managersAfterUndo(before: LiveObject, live: LiveObject): ManagedFields[] {
  const entries = [...managersOf(before), ...managersOf(live).filter((one) => !isOwn(one))];
  const byManager = Map.groupBy(entries, (one) => [one.manager, one.operation, one.subresource].join());
  return [...byManager.values()].map((same) => ({
    ...(same.at(-1) as ManagedFields),
    fieldsV1: same.map(({ fieldsV1 = {} }) => fieldsV1).reduce(unionOfFields),
  }));
}

const isSame = (live: KubernetesObject, object: KubernetesObject): boolean =>
  objectDifferenceLines(live, object).length === 0 &&
  isEqualJson(annotationKeys(live), annotationKeys(object));

const annotationKeys = (object: KubernetesObject): string[] =>
  Object.keys(mapAt(object, 'metadata.annotations')).toSorted();
