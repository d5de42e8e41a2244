/** A border, or the Temporal worker of an attached cluster, restores objects with the code of its own release. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { ObjectRestorePlan } from '../../domain/plans/etcd/restore-objects.ts';
import { isOlderRelease } from '../../domain/release.ts';
import { zoneMigrationCommandLine } from '../../domain/zone/state/border-needs.ts';
import type { BackupTarget } from '../etcd/backup-target.ts';
import { findMachineReleaseVersions } from '../zones/releases.ts';

const KEEPS_CLAIMS_SINCE = '0.7.0';

const riskText = (writer: string, remedy: string): string =>
  `${writer}, which scales a StatefulSet down to the backup's replicas. With "whenScaled: Delete", Kubernetes then deletes the volume claims of the pods that go. To keep them, ${remedy} first`;

/** Returns a warning if older code could make Kubernetes delete a StatefulSet's volume claims. */
export async function findRiskToClaims(
  context: ZonewrightContext,
  target: BackupTarget,
  { overwritten: { count, first }, warnings }: ObjectRestorePlan,
): Promise<string | undefined> {
  // A long list is cut off, so its rest may have a StatefulSet too.
  if (count === first.length && !first.some((name) => name.startsWith('StatefulSet '))) return undefined;
  if (target.cluster) {
    const writer = `the Temporal worker on ${target.cluster.host} runs a zonewright before ${KEEPS_CLAIMS_SINCE}`;
    return warnings === undefined ? riskText(writer, 'upgrade it') : undefined;
  }
  // Another border than the one that has made the plan can carry it out.
  const borders = await withAws(context, (aws) => findMachineReleaseVersions(aws, target, 'border'));
  const older = borders.find(({ release }) => isOlderRelease(release, KEEPS_CLAIMS_SINCE));
  const remedy = `run "${zoneMigrationCommandLine(target.zone)}"`;
  return older && riskText(`${older.machine} runs zonewright ${older.release}`, remedy);
}

/** The plan with one more warning. Its hash does not cover the warnings. */
export const withWarning = (plan: ObjectRestorePlan, warning: string): ObjectRestorePlan => ({
  ...plan,
  warnings: { count: (plan.warnings?.count ?? 0) + 1, first: [warning, ...(plan.warnings?.first ?? [])] },
});
