import { operations } from '../../domain/operations.ts';
import { LISTED_KINDS } from '../../domain/zone/operations/adopt.ts';
import { approve } from '../runtime/approval.ts';
import { runOperation } from '../runtime/run-operation.ts';

export interface AdoptZoneResult {
  readonly zone: string;
  /** Of its fence: leases of a lower one are worth nothing. */
  readonly epoch: number;
  readonly watched: boolean;
  /** Ids of schedules that were made again. */
  readonly schedules: readonly string[];
  readonly removed: number;
  /** Ids of what was to be removed and is there still. */
  readonly left: readonly string[];
}

/**
 * Begins a new time for a zone: with the lease that it is given the epoch of the zone's fence has risen, so that nobody
 * from before changes anything. Then what lived in Temporal beside operations begins again.
 */
export const adoptZone = (raw: unknown): Promise<AdoptZoneResult> =>
  runOperation(operations.AdoptZone, raw, async (operation, { zone, environment, remove }) => {
    const found = await operation.look(
      'zone.found',
      { zone, environment, remove },
      `looking what there is of ${zone}`,
    );
    await approve(operation, found.hash, `adopt ${zone}`);
    const strays = remove ? found.strays.map(({ id }) => id) : [];
    const sweep = { scope: { zone, environment }, kinds: [...LISTED_KINDS], only: strays };
    const left =
      strays.length === 0
        ? []
        : await operation.act('sweep.remove', sweep, `removing what is in no manifest of ${zone}`);
    const revived = await operation.act(
      'zone.revive',
      { zone, environment },
      `beginning the watch and the schedules of ${zone} again`,
    );
    return {
      zone,
      epoch: operation.fence?.epoch ?? 0,
      ...revived,
      removed: strays.length - left.length,
      left: left.map(({ id }) => id),
    };
  });
