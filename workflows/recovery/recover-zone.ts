/**
 * RecoverZone: creates a zone from a backup's recovery set, through child operations. It reads nothing of the source
 * zone but its backup, so that zone may be running, destroyed or unknown to this bucket.
 *
 * 1. Pin the backup. It is unpinned after step 4, whatever the outcome.
 * 2. Create the zone (CreateZone). Undo: destroy it (DestroyZone).
 * 3. Restore the Kubernetes objects (RestoreObjects), and start the services (ApplyServices).
 * 4. Check that the services answer through the zone's router.
 * 5. Commit point, if the zone file has `backups`: schedule them.
 */
import { operations, type ChildOperation, type InputOf } from '../../domain/operations.ts';
import type { RecoveryOutline } from '../../domain/plans/recovery/recover.ts';
import type { RecoveryReport } from '../../domain/recovery/report.ts';
import { registerChildUndo, runChildOperation } from '../runtime/child-operations.ts';
import type { Operation } from '../runtime/operation.ts';
import { storePlanAndReturnSummary } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyBackupsChange } from '../shared/backup-settings.ts';
import { assertKeysOpen, rebuildZone, withBackupPinned } from './rebuild.ts';

export const recoverZone = (raw: unknown): Promise<RecoveryReport> =>
  runOperation(operations.RecoverZone, raw, {
    async plan(operation, input) {
      const plan = await storePlanAndReturnSummary(operation, 'RecoverZone', input);
      await assertKeysOpen(operation, plan);
      return { plan, hash: plan.hash, action: `create ${plan.domain} from ${plan.backup}` };
    },

    async apply(operation, input, plan) {
      const { zone, bucket, spec } = input;
      const report = await withBackupPinned(operation, plan, bucket, () =>
        rebuildZone(operation, plan, { bucket, create: () => createEmptyZone(operation, plan, input) }),
      );
      // Not earlier: if the zone has the lost one's name, a backup of it while empty would become the newest proven one.
      if (spec.backups !== undefined)
        await operation.passCommitPoint(`${zone} is recovered`, () =>
          applyBackupsChange(operation, { zone, bucket }, { after: spec.backups }),
        );
      return report;
    },
  });

async function createEmptyZone(
  operation: Operation,
  { creation }: RecoveryOutline,
  { zone, bucket, spec, facts, probeZoneProxy }: InputOf<'RecoverZone'>,
): Promise<void> {
  const create: ChildOperation = {
    type: 'CreateZone',
    id: `create-${zone}`,
    what: `create ${zone}`,
    input: { zone, spec, facts, probeZoneProxy, deferBackups: true, approvedPlan: creation },
  };
  await runChildOperation(operation, create);
  // Registered only after the creation: if that failed because the name was taken, the zone is not ours to destroy.
  registerChildUndo(operation, create, {
    type: 'DestroyZone',
    id: `destroy-${zone}`,
    what: `destroy ${zone}`,
    input: { zone, bucket },
  });
}
