/**
 * AdoptZone: takes over a zone after Temporal's state was lost or restored.
 *
 * 1. Acquire the zone lock with a higher fencing epoch, so that no earlier operation can change the zone.
 * 2. If requested, delete resources that are tagged for the zone but are not in its manifest.
 * 3. Restart the zone's ZoneWatch workflow and recreate its schedules.
 *
 * No step has an undo.
 */
import { operations } from '../../domain/operations.ts';
import { RESOURCE_KINDS_LISTABLE_BY_TAG } from '../../domain/plans/zone/adopt.ts';
import { runOperation } from '../runtime/run-operation.ts';
import type { AdoptZoneResult } from '../../domain/operations/zone.ts';

export const adoptZone = (raw: unknown): Promise<AdoptZoneResult> =>
  runOperation(operations.AdoptZone, raw, {
    async plan(operation, { zone, environment, remove }) {
      const plan = await operation.read['zone.found'](
        { zone, environment, remove },
        `reading the state of ${zone}`,
      );
      return { plan, hash: plan.hash, action: `adopt ${zone}` };
    },

    async apply(operation, { zone, environment, remove }, found) {
      const strays = remove ? found.strays.map(({ id }) => id) : [];
      const sweep = {
        scope: { zone, environment },
        kinds: [...RESOURCE_KINDS_LISTABLE_BY_TAG],
        only: strays,
      };
      const left =
        strays.length === 0
          ? []
          : await operation.mutate['sweep.remove'](
              sweep,
              `deleting resources that are not in the zone manifest of ${zone}`,
            );
      const revived = await operation.mutate['zone.revive'](
        { zone, environment },
        `restarting the zone watch (automatic machine replacement) and the schedules of ${zone}`,
      );
      return {
        zone,
        epoch: operation.fence?.epoch ?? 0,
        ...revived,
        removed: strays.length - left.length,
        left: left.map(({ id }) => id),
      };
    },
  });
