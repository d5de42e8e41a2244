import { canonicalJson, sha256Hex } from '../../hash.ts';
import { machineStepIdPrefix } from '../layout/machine-names.ts';
import { workerNodeNames } from '../layout/pools.ts';
import { machineNames, selectManifestEntries, type ZoneManifest } from '../state/manifest.ts';
import type { UpdatePlan } from './update.ts';

/**
 * Hashes what the rest of an update's plan relies on, by a description for the user. It leaves out the machines that the
 * update is done with, but a replacement still ends the update if it takes a slot that the plan needs.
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
  const steps = [
    ...rest.flatMap(({ join }) => Object.keys(join?.uses ?? {})),
    ...(settings?.last ?? []).map(({ step }) => step),
  ];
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
    'the number of machines': [machineNames(manifest).length, workerNodeNames(manifest).length],
    'the machines that it has yet to add or remove': selectManifestEntries(manifest, {
      prefixes: machines.map(machineStepIdPrefix),
    }),
    'the resources that it uses': selectManifestEntries(manifest, { steps: [...new Set(steps)] }),
  };
  return Object.fromEntries(
    Object.entries(assumptions).map(([what, value]) => [what, sha256Hex(canonicalJson(value))]),
  );
}
