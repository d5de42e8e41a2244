/**
 * WipeZone: deletes a zone that has no usable manifest, by finding its resources through their tags.
 *
 * 1. List the resources tagged for the zone, and get their deletion approved.
 * 2. Delete the zone's schedules, then those resources. No undo.
 * 3. Verify that none remains.
 */
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { sweepForLeftoverResources } from '../runtime/undo.ts';
import type { WipeZoneResult } from '../../domain/operations/zone.ts';

export const wipeZone = (raw: unknown): Promise<WipeZoneResult> =>
  runOperation(operations.WipeZone, raw, {
    async plan(operation, { zone, environment }) {
      const summary = `listing the resources tagged for ${zone}`;
      const plan = await operation.read['zone.lost']({ zone, environment }, summary);
      return { plan, hash: plan.hash, action: `delete ${plan.count} resources tagged for ${zone}` };
    },

    async apply(operation, { zone, environment }, found) {
      const lost = { zone, environment };
      operation.commit(`the remaining resources of ${zone} are being deleted`);
      await operation.mutate['schedules.remove']({ zone }, `deleting the schedules of ${zone}`);
      await operation.waitFor['zone.wiped'](lost, {
        what: `all resources tagged for ${zone} to be deleted`,
        summary: `removing ${zone}`,
        giveUpMs: HOUR,
        progressMs: 15 * MINUTE,
      });
      const left = await sweepForLeftoverResources(
        { zone, environment },
        { kept: new Set(), undos: [] },
        operation,
      );
      if (left.length > 0) throw incompleteRollbackFailure(operation, [], left);
      operation.markZoneEnded();
      return { zone, removed: found.count };
    },
  });
