/**
 * The start of a Kubernetes upgrade, as part of UpdateZone.
 *
 * 1. Replace the first director, and change nothing else. Undo: that of the join. The manifest keeps the old version.
 * 2. Commit point: record the new version and image in the manifest. UpdateZone then replaces the other machines.
 */
import type { InputOf } from '../../domain/operations.ts';
import {
  wayBackAfterUpgrade,
  wayBackBeforeUpgrade,
  type KubernetesUpgradePlan,
} from '../../domain/plans/zone/upgrade-kubernetes.ts';
import type { Operation } from '../runtime/operation.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';

/**
 * @param done the number of finished machine changes
 * @param runMove runs the machine change at this index of the plan. It calls `onceUp` if no old director is left to return to.
 */
export async function upgradeFirstDirector(
  operation: Operation,
  { bucket, zone, spec, imageId }: InputOf<'UpdateZone'>,
  upgrade: KubernetesUpgradePlan,
  done: number,
  runMove: (at: number, onceUp: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { to: version, backup, firstMoves = 0 } = upgrade;
  const manifest = createManifestEditor(operation, { bucket, zone });
  await manifest.hold();
  operation.wayBack = wayBackBeforeUpgrade(zone, upgrade);
  let isRecorded = false;
  const record = async (): Promise<void> => {
    if (isRecorded) return;
    await manifest.recordKubernetesUpgrade({ version, image: spec.image, imageId, backup });
    isRecorded = true;
    operation.commit(`the zone's Kubernetes version is ${version}`);
    setWayBackAfterUpgrade(operation, zone, upgrade);
  };
  for (let at = done; at < firstMoves; at++) await runMove(at, record);
  await record();
}

/** Makes a failure or an abort from now on say how to finish the upgrade, and how to return to the previous version. */
export function setWayBackAfterUpgrade(
  operation: Operation,
  zone: string,
  upgrade: KubernetesUpgradePlan,
): void {
  operation.wayBack = `To finish the upgrade to ${upgrade.to}, run "zonewright zone update" again. ${wayBackAfterUpgrade(zone, upgrade)}`;
}
