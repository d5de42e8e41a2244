/** Applies one object of an application, or predicts the result with a dry run. */
import {
  isFilledAtRunTime,
  isJob,
  isNeverDeleted,
  type BundledObject,
  FIELD_MANAGER,
} from '../../domain/applications/bundle.ts';
import { holdsChart, staysWithVolume } from '../../domain/applications/charts.ts';
import { isSensitive } from '../../domain/applications/concealed.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { retryOnConflict } from '../cloud/kubernetes/errors.ts';
import {
  installerOf,
  withFieldsTakenOver,
  appliedLocally,
  managersOf,
  type ManagedFields,
} from '../cloud/kubernetes/field-managers.ts';
import { installObjects, type InstalledObject } from '../cloud/kubernetes/installer.ts';
import { UnknownKind, withoutContent } from '../cloud/kubernetes/objects-api.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';
import { isRefusal } from './refused-fields.ts';

/** A Job that Kubernetes has deleted counts as complete, so it must stay until its failure has been seen. */
const MIN_JOB_TTL_SECONDS = 60;

export function asInstalled(one: BundledObject): InstalledObject {
  const { content, namespace } = one;
  const isShortLived =
    isJob(content) && Number(valueAt(content, 'spec.ttlSecondsAfterFinished')) < MIN_JOB_TTL_SECONDS;
  const object = isShortLived
    ? { ...content, spec: { ...(content['spec'] as object), ttlSecondsAfterFinished: MIN_JOB_TTL_SECONDS } }
    : content;
  return { object, namespace, label: objectLabel(bundledRef(one)), isSecret: isSensitive(content) };
}

/** True if an undo leaves the object after the release has created it. */
export const outlastsUndo = (one: BundledObject, bundle: readonly BundledObject[]): boolean =>
  isNeverDeleted(one.content) ||
  (holdsChart(bundle) && staysWithVolume(bundledRef(one), bundle.map(bundledRef)));

/** Returns kubectl or Helm if an apply will take over that tool's fields. Objects that are filled at run time are exempt. */
export const formerInstaller = (
  content: KubernetesObject,
  live: LiveObject | undefined,
): string | undefined =>
  isFilledAtRunTime(content) ? undefined : installerOf(live?.metadata.managedFields ?? []);

const managersAfterTakeOver = (
  content: KubernetesObject,
  live: LiveObject | undefined,
): ManagedFields[] | undefined =>
  live && !isFilledAtRunTime(content) ? withFieldsTakenOver(managersOf(live), FIELD_MANAGER) : undefined;

/** Makes the next apply remove the fields that kubectl or Helm has set, and that the manifest lacks. */
export async function takeOverFields(
  cluster: ApplicationCluster,
  one: BundledObject,
  live: LiveObject | undefined,
): Promise<void> {
  if (managersAfterTakeOver(one.content, live) === undefined) return;
  await retryOnConflict(async () => {
    const latest = await cluster.read(bundledRef(one));
    const managedFields = managersAfterTakeOver(one.content, latest);
    const metadata = { resourceVersion: latest?.metadata.resourceVersion, managedFields };
    if (managedFields) await cluster.api.patch(bundledRef(one), { metadata });
  });
}

export async function applyObject(
  cluster: ApplicationCluster,
  one: BundledObject,
  live: LiveObject | undefined,
): Promise<void> {
  await takeOverFields(cluster, one, live);
  await installObjects(cluster.api, 'apply', [asInstalled(one)]);
}

export interface Prediction {
  /** Absent if the API server cannot tell yet. */
  readonly object?: KubernetesObject | undefined;
  readonly refusal?: string | undefined;
  /** What the object needs, and the cluster lacks. */
  readonly lacks?: 'namespace' | 'kind' | undefined;
}

/** Dry-run errors whose cause the release itself may fix before it applies the object. */
const MISSING_PREREQUISITE = /serviceaccount "[^"]*" not found|no PriorityClass|failed calling webhook/;

/** Asks the API server, with a dry run. */
export async function predictObject(
  cluster: ApplicationCluster,
  one: BundledObject,
  live: LiveObject | undefined,
): Promise<Prediction> {
  const { object, namespace, isSecret } = asInstalled(one);
  try {
    if (live === undefined) return await predictCreation(cluster, object, namespace);
    if (managersAfterTakeOver(object, live) === undefined)
      return { object: (await cluster.dryRun.applyAndRead(object, namespace)) as KubernetesObject };
    // A dry run cannot take fields over, so try the object that would result.
    const applied = appliedLocally(live, object, FIELD_MANAGER);
    return { object: (await cluster.dryRun.replace(applied, namespace)) as KubernetesObject };
  } catch (error) {
    if (error instanceof UnknownKind) return { lacks: 'kind' };
    if (MISSING_PREREQUISITE.test(reasonOf(error))) return {};
    if (!isRefusal(error)) throw isSecret ? withoutContent(error) : error;
    return { refusal: reasonOf(isSecret ? withoutContent(error) : error) };
  }
}

/** The API server validates a create request before it checks whether the name is taken. */
async function predictCreation(
  cluster: ApplicationCluster,
  object: KubernetesObject,
  namespace: string,
): Promise<Prediction> {
  if (await cluster.hasNamespace(namespace)) return cluster.dryRun.create(object, namespace).then(() => ({}));
  await cluster.dryRun.create(
    { ...object, metadata: { ...object.metadata, namespace: undefined } },
    SERVICES_NAMESPACE,
  );
  return { lacks: 'namespace' };
}
