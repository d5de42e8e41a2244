/** Takes back a release's changes to one object, as far as the API server allows and other writers' changes permit. */
import { objectDifferenceLines } from '../../domain/applications/difference.ts';
import { lostFields, unionOfFields, withFieldsUndone } from '../../domain/applications/field-ownership.ts';
import { mapAt, needsOf } from '../../domain/applications/references.ts';
import {
  fieldAt,
  fieldNames,
  keepsVersion,
  withLiveFields,
  type FieldPath,
  type Stay,
} from '../../domain/applications/way-back.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { retryOnConflict } from '../cloud/kubernetes/errors.ts';
import {
  isInstaller,
  managersOf,
  ownershipOf,
  type ManagedFields,
} from '../cloud/kubernetes/field-managers.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';
import { findRefusedFields, refusalOf, type RefusedChange } from './refused-fields.ts';
import type { Snapshot } from './snapshot.ts';
import { withPartitionLifted } from './workloads.ts';

interface Outcome {
  /** What to write. */
  readonly object: KubernetesObject;
  readonly stay?: Stay | undefined;
}

export class ObjectUndo {
  readonly #cluster: ApplicationCluster;
  readonly #snapshot: Snapshot;
  readonly #before: LiveObject;
  readonly #label: string;

  constructor(cluster: ApplicationCluster, snapshot: Snapshot, before: LiveObject) {
    this.#cluster = cluster;
    this.#snapshot = snapshot;
    this.#before = before;
    this.#label = objectLabel(snapshot.ref);
  }

  /**
   * Does nothing if another writer has deleted the object. Returns what stays.
   *
   * @param noteErased is called before a write that removes fields of other writers
   */
  async run(noteErased: (fields: readonly string[]) => Promise<void>): Promise<Stay | undefined> {
    const cluster = this.#cluster;
    const { ref } = this.#snapshot;
    const stay = await retryOnConflict(async () => {
      const live = await cluster.read(ref);
      if (live === undefined) return undefined;
      const { object, stay: left } = await this.#decide(live);
      if (isSame(live, object)) return left;
      const erased = lostFields(live, object, othersFieldsOf(live));
      if (erased.length > 0) await noteErased(erased);
      await cluster.api.replace(object, ref.namespace ?? '');
      return left;
    });
    await retryOnConflict(async () => {
      const live = await cluster.read(ref);
      if (live === undefined) return;
      const managedFields = managersAfterUndo(this.#before, live, stay !== undefined);
      const metadata = { resourceVersion: live.metadata.resourceVersion, managedFields };
      await refusalOf(ref.kind, cluster.api.patch(ref, { metadata }));
    });
    return stay;
  }

  async #decide(live: LiveObject): Promise<Outcome> {
    const wanted = this.#withLiveState(withOthersChanges(this.#before, live), live);
    const reason = isSame(live, wanted) ? undefined : await this.#refusalOf(wanted);
    if (reason === undefined) return { object: wanted };
    const accepts = async (kept: readonly FieldPath[]): Promise<boolean> =>
      (await this.#refusalOf(withLiveFields(wanted, live, kept))) === undefined;
    const earlier = this.#withLiveState(this.#before, live);
    if ((await this.#refusalOf(earlier)) === undefined)
      return (await this.#keepingWhatOthersNeed({ live, wanted, accepts })) ?? { object: earlier };
    const kept = await findRefusedFields({ live, wanted, accepts });
    if (kept?.length === 0) return { object: wanted };
    const isVersionKept = keepsVersion({ live, wanted }, kept, await this.#workloadsBeside(live));
    const stay = { label: this.#label, reason, ...(kept && { fields: fieldNames(kept) }) };
    return {
      object: kept ? withLiveFields(wanted, live, kept) : live,
      stay: { ...stay, ...(isVersionKept && { keepsVersion: true }) },
    };
  }

  /**
   * Another writer's change can depend on the release's, as a mount does on a new volume. What the release has added then
   * stays, unless pods could not start with it.
   */
  async #keepingWhatOthersNeed(change: RefusedChange): Promise<Outcome | undefined> {
    const kept = await findRefusedFields({ ...change, isWhole: (path) => isAddedItem(change, path) });
    if (!kept?.every((path) => fieldAt(this.#before, path) === undefined)) return undefined;
    const object = withLiveFields(change.wanted, change.live, kept);
    const needed = needsOf(this.#before);
    for (const need of [...needsOf(object)].filter((one) => !needed.has(one))) {
      const [kind = '', name = ''] = need.split(' ');
      const ref = { apiVersion: 'v1', kind, name, namespace: this.#snapshot.ref.namespace };
      if ((await this.#cluster.read(ref)) === undefined) return undefined;
    }
    const reason = "another writer's change depends on it";
    return { object, stay: { label: this.#label, fields: fieldNames(kept), reason } };
  }

  #refusalOf(object: KubernetesObject): Promise<string | undefined> {
    return refusalOf(object.kind, this.#cluster.dryRun.replace(object, this.#snapshot.ref.namespace ?? ''));
  }

  async #workloadsBeside({ kind, metadata: { namespace } }: LiveObject): Promise<LiveObject[]> {
    const kinds = /^(ConfigMap|Secret)$/.test(kind) ? ['Deployment', 'StatefulSet', 'DaemonSet'] : [];
    const lists = kinds.map((one) => this.#cluster.list({ apiVersion: 'apps/v1', kind: one, namespace }));
    return (await Promise.all(lists)).flat();
  }

  #withLiveState(earlier: KubernetesObject, live: LiveObject): KubernetesObject {
    const { labels, annotations, finalizers, ownerReferences } = earlier.metadata;
    const spec = earlier['spec'] && {
      ...mapAt(earlier, 'spec'),
      ...(this.#snapshot.keepsReplicas && { replicas: valueAt(live, 'spec.replicas') }),
      // A handover ends a user's pause.
      ...(valueAt(this.#before, 'spec.paused') === true && { paused: true }),
    };
    const metadata = { ...live.metadata, labels, annotations, finalizers, ownerReferences };
    return withPartitionLifted({ ...earlier, spec, metadata }, live, this.#before);
  }
}

/** An item of a list, such as a volume, stays or goes as a whole. */
const isAddedItem = ({ live, wanted }: RefusedChange, path: FieldPath): boolean =>
  fieldAt(wanted, path) === undefined && Array.isArray(fieldAt(live, path.slice(0, -1)));

const isOwn = ({ manager }: ManagedFields): boolean => manager.startsWith('zonewright');

const othersFieldsOf = (object: LiveObject): ReturnType<typeof unionOfFields> =>
  ownershipOf(object, (one) => isOwn(one) || isInstaller(one) || one.subresource !== undefined).others ?? {};

/** The release has taken over the fields of kubectl and Helm, so it is the release that has removed them. */
const withOthersChanges = (before: LiveObject, live: LiveObject): KubernetesObject =>
  withFieldsUndone(live, before, [
    ownershipOf(live, isOwn),
    ownershipOf(before, (one) => isOwn(one) || isInstaller(one)),
  ]) as KubernetesObject;

/** Without their managers, a later server-side apply could never remove the restored fields, nor those that stay. */
function managersAfterUndo(before: LiveObject, live: LiveObject, hasLeftFields: boolean): ManagedFields[] {
  const entries = [...managersOf(before), ...managersOf(live).filter((one) => hasLeftFields || !isOwn(one))];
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
