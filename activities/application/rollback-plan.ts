/** Plans how far a rollback can take an object whose earlier version the API server refuses. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import {
  differingParts,
  fieldNames,
  keepsVersion,
  withLiveFields,
  type FieldPath,
  type Stay,
} from '../../domain/applications/way-back.ts';
import { NotYet } from '../../domain/errors.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';
import { predictObject, type Prediction } from './objects.ts';
import { findRefusedFields } from './refused-fields.ts';
import { countRunningPodsThatStay } from './workloads.ts';

export interface PartialRollback {
  readonly stay: Stay;
  /** The fields that keep their live values. */
  readonly keeps: readonly FieldPath[];
  /** Of the object with those values. */
  readonly prediction: Prediction;
}

/** An object whose version cannot go back is left whole, because its other fields belong to that version. */
export async function planPartialRollback(
  cluster: ApplicationCluster,
  one: BundledObject,
  { live, reason }: { readonly live: LiveObject | undefined; readonly reason: string },
  bundle: readonly BundledObject[],
): Promise<PartialRollback> {
  const label = objectLabel(bundledRef(one));
  const wanted = one.content;
  const predict = async (kept: readonly FieldPath[]): Promise<Prediction> => {
    const prediction = await predictObject(
      cluster,
      { ...one, content: withLiveFields(wanted, live, kept) },
      live,
    );
    if (prediction.object || prediction.refusal !== undefined) return prediction;
    throw new NotYet(`waiting until the API server can judge ${label}`, 1_000);
  };
  const accepts = async (kept: readonly FieldPath[]): Promise<boolean> =>
    (await predict(kept)).refusal === undefined;
  const keeps = live && (await findRefusedFields({ live, wanted, accepts }));
  const workloads = bundle.flatMap(({ namespace, content }) => (namespace === one.namespace ? content : []));
  const isVersionKept = keepsVersion({ live, wanted }, keeps, workloads);
  if (keeps && !isVersionKept)
    return { stay: { label, fields: fieldNames(keeps), reason }, keeps, prediction: await predict(keeps) };
  return {
    stay: {
      label,
      reason: live ? reason : `it cannot be written: ${reason}`,
      ...(isVersionKept && { keepsVersion: true }),
    },
    keeps: differingParts(live, wanted, []),
    prediction: { object: live },
  };
}

/** With `OnDelete` or a partition, the owner of a workload decides when its working pods are replaced. */
export async function podsThatStay(
  cluster: ApplicationCluster,
  one: BundledObject,
  live: LiveObject,
  { object }: Prediction,
): Promise<Stay[]> {
  const count = object ? await countRunningPodsThatStay(cluster, live, object) : 0;
  const reason = `its update strategy leaves ${count} of its pods with the later template; replace them yourself`;
  return count === 0
    ? []
    : [{ label: objectLabel(bundledRef(one)), fields: ['pods'], reason, keepsVersion: true }];
}
