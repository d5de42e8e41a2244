/** Labels and groups that a zone's file has changed are changed on the nodes that are there. */
import { ownValue } from '../own-value.ts';
import { isSame } from '../same.ts';
import { planLabels, type LabelPlan } from './label.ts';
import { withMade, type ZoneManifest } from './manifest.ts';
import { groupLabels } from './node-labels.ts';
import { bearsLabels, compareWorkers, instanceOf, workersOf } from './pools.ts';
import { labelsOf } from './replace.ts';
import type { ZoneSpec } from './spec.ts';
import { changesOf, type Tags } from './tags.ts';
import { isHost } from '../hosts.ts';

/**
 * Only what differs between the two files: what people have given to a node stays.
 *
 * @returns also the manifest as it will be
 */
export function relabelling(
  manifest: ZoneManifest,
  spec: ZoneSpec,
): { readonly labels: LabelPlan[]; readonly then: ZoneManifest } {
  const { pools } = compareWorkers(manifest);
  const labels = workersOf(manifest).flatMap((machine) => {
    const has = labelsOf(
      machine,
      manifest.made.filter(({ ref }) => ref),
    );
    const pool =
      pools.get(machine) ??
      manifest.spec.workers.findIndex(
        (_, at) => !isHost(instanceOf(manifest, machine)) && bearsLabels(manifest, machine, at),
      );
    const changes = changesOf(
      { ...manifest.spec.labels, ...ofPool(manifest.spec, pool) },
      { ...spec.labels, ...successorOf(manifest.spec, spec, pool) },
    );
    const open = Object.entries(changes).filter(
      ([key, value]) => has && (ownValue(has, key) ?? null) !== value,
    );
    return open.length === 0
      ? []
      : [planLabels(manifest, { recorded: {} }, { machine, labels: Object.fromEntries(open) })];
  });
  return {
    labels,
    then: labels.reduce((all, { admission }) => withMade(all, admission, all.updatedAt), manifest),
  };
}

const ofPool = ({ workers }: ZoneSpec, at: number): Tags => ({
  ...workers[at]?.labels,
  ...groupLabels(workers[at]?.groups ?? []),
});

/** Pools have no names. One has become that at its place, unless the list is shorter now, or either has only moved in it. */
function successorOf(before: ZoneSpec, after: ZoneSpec, pool: number): Tags {
  const [was, is] = [ofPool(before, pool), ofPool(after, pool)];
  const count = (spec: ZoneSpec, labels: Tags) =>
    spec.workers.filter((_, at) => isSame(ofPool(spec, at), labels)).length;
  const hasChanged = count(after, was) < count(before, was) && count(after, is) > count(before, is);
  return hasChanged && after.workers.length >= before.workers.length ? is : was;
}
