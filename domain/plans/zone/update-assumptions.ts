import { canonicalJson, sha256Hex } from '../../hash.ts';
import { machineStepIdPrefix } from '../../zone/layout/machine-names.ts';
import { scaledNodesOf, workerNodeNames } from '../../zone/layout/pools.ts';
import { machineNames, selectManifestEntries, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import type { UpdatePlan } from './update.ts';

const MACHINES = 'the machines that it has yet to add or remove';
const USED_RESOURCES = 'the resources that it uses';

/** It has a key of its own, because an open update of an earlier release compares the other hashes. */
export const RESTORES = 'the last restore of etcd';

/** A repair or scaling can change these. The update then plans its machine changes again, while any other change stops it. */
export const REPLANNED_ASSUMPTIONS: readonly string[] = [MACHINES, USED_RESOURCES];

/**
 * Hashes what the rest of an update's plan relies on, by a description for the user. It leaves out the machines that the
 * update is done with.
 *
 * @param done the number of finished machine changes
 */
export function assumptionsOfUpdate(
  manifest: ZoneManifest,
  { moves, settings }: UpdatePlan,
  done: number,
): Record<string, string> {
  const { state, createdAt, spec, imageId, facts, rotation, rotatedAt, settingsUpdate } = manifest;
  const rest = moves.slice(done);
  const machines = rest.flatMap(({ join, remove }) =>
    [join?.machine.name ?? [], remove?.machine ?? []].flat(),
  );
  const scaled = scaledNodesOf(manifest) ?? [];
  const lastSteps = (settings?.last ?? []).map(({ step }) => step);
  const steps = [...rest.flatMap(({ join }) => Object.keys(join?.uses ?? {})), ...lastSteps];
  const assumptions = {
    "the zone's settings or keys": {
      state,
      createdAt,
      spec,
      imageId,
      facts,
      rotation,
      rotatedAt,
      settingsUpdate,
    },
    [RESTORES]: manifest.restoredAt ?? null,
    'the number of machines': [machineNames(manifest), workerNodeNames(manifest)].map(
      ({ length }) => length - scaled.length,
    ),
    [MACHINES]: selectManifestEntries(manifest, {
      prefixes: [...machines, ...scaled].map(machineStepIdPrefix),
    }),
    [USED_RESOURCES]: selectManifestEntries(manifest, { steps: [...new Set(steps)] }),
    'the resources that it has yet to change': selectManifestEntries(manifest, { steps: lastSteps }),
  };
  return Object.fromEntries(
    Object.entries(assumptions).map(([what, value]) => [what, sha256Hex(canonicalJson(value))]),
  );
}

export const changedAssumptions = (
  before: Readonly<Record<string, string>>,
  now: Readonly<Record<string, string>>,
): string[] => Object.keys(before).filter((what) => before[what] !== now[what]);

export const describeChangedAssumptions = (changed: readonly string[]): string =>
  changed.includes(RESTORES) ? 'etcd was restored from a backup' : `${changed.join(' and ')} changed`;

export const cannotContinueUpdate = (why: string): string =>
  `Cannot continue the update: ${why} while it waited without the zone lock; run "zonewright zone update" again to plan the rest`;
