/**
 * MigrateZone: gives a zone borders of this release. Finished steps are kept, and running the operation again
 * completes the rest.
 *
 * 1. Create the missing certificate authorities. Undone if that fails.
 * 2. Rewrite the zone's schedules.
 * 3. Record the new image and the address of Temporal in the manifest, and update the security groups.
 * 4. Replace the borders, one at a time. If the only border does not come up, it and the manifest get the previous image back.
 */
import { operations, type InputOf } from '../../domain/operations.ts';
import type { MigratePlan } from '../../domain/plans/zone/migrate.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { updateResource, createManifestEditor } from '../shared/zone-manifest.ts';
import { registerBorder } from '../node/border.ts';
import { describeMachine } from '../node/remove-machine.ts';
import { replaceMachineInPlace } from '../node/replace-in-slot.ts';
import { replaceOnlyMachine } from '../node/replace-only-machine.ts';
import type { MigrateZoneResult } from '../../domain/operations/zone.ts';

export const migrateZone = (raw: unknown): Promise<MigrateZoneResult> =>
  runOperation(operations.MigrateZone, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'MigrateZone', input);
      return { plan, hash: plan.hash, action: `migrate ${plan.domain}` };
    },

    async apply(operation, input, plan) {
      const { zone, imageId, temporal, schedules } = input;
      const manifest = createManifestEditor(operation, input, plan.authorities);
      await manifest.hold();
      await applyPlan(operation, plan.authorities, { ledger: manifest });
      await operation.passCommitPoint(
        "the zone's settings are migrated to the new zonewright version",
        async () => {
          await manifest.written();
          for (const id of schedules)
            await operation.mutate['schedule.migrate']({ id }, `rewriting schedule ${id}`);
          await manifest.migrate({ imageId, temporal });
          for (const rules of plan.rules)
            await updateResource(operation, manifest, rules, `updating security group ${rules.owner.role}`);
          for (const entry of plan.register) await registerBorder(operation, manifest, input, entry);
        },
      );
      for (const border of plan.borders) await replaceBorder(operation, input, border, plan.fallback);
      return {
        zone,
        authorities: plan.authorities.map(({ step }) => step),
        schedules,
        borders: plan.borders.map(({ remove }) => remove.machine),
      };
    },
  });

async function replaceBorder(
  operation: Operation,
  input: InputOf<'MigrateZone'>,
  border: MigratePlan['borders'][number],
  relaunches: MigratePlan['fallback'],
): Promise<void> {
  const found = await describeMachine(operation, input, border.remove);
  if (relaunches === undefined || input.onFailure === 'keep')
    return void (await replaceMachineInPlace(operation, input, border, found));
  await replaceOnlyMachine(operation, input, {
    ...border,
    found,
    relaunches,
    async beforeRelaunch({ recorded, rules }, manifest) {
      await manifest.migrate(recorded);
      for (const group of rules)
        await updateResource(operation, manifest, group, 'opening the port of the previous zone proxy');
    },
    wayOn: `Correct the image or the zone proxy, and run "zonewright migrate ${input.zone}" again.`,
  });
}
