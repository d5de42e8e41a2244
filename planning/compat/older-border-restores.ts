/** A border compares and writes the objects of a restore with the code of its own release. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { ObjectRestorePlan } from '../../domain/plans/etcd/restore-objects.ts';
import { isOlderRelease } from '../../domain/zone/state/border-activities.ts';
import { zoneMigrationCommandLine } from '../../domain/zone/state/border-needs.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findMachineReleaseVersions } from '../zones/releases.ts';

const KEEPS_CLAIMS_SINCE = '0.7.0';

/** Returns a warning if an older border could make Kubernetes delete a StatefulSet's volume claims. */
export async function olderBorderWarnings(
  context: ZonewrightContext,
  manifest: ZoneManifest,
  { overwritten: { count, first } }: ObjectRestorePlan,
): Promise<string[]> {
  // A long list is cut off, so its rest may have a StatefulSet too.
  if (count === first.length && !first.some((name) => name.startsWith('StatefulSet '))) return [];
  const borders = await withAws(context, (aws) => findMachineReleaseVersions(aws, manifest, 'border'));
  const older = borders.find(({ release }) => isOlderRelease(release, KEEPS_CLAIMS_SINCE));
  if (older === undefined) return [];
  return [
    `${older.machine} runs zonewright ${older.release}, which scales a StatefulSet down to the backup's replicas. With "whenScaled: Delete", Kubernetes then deletes the volume claims of the pods that go. To keep them, run "${zoneMigrationCommandLine(manifest.zone)}" first`,
  ];
}
