import { HOUR, MINUTE } from '../../domain/durations.ts';
import { operations } from '../../domain/operations.ts';
import { approve } from '../runtime/approval.ts';
import { failLeftover } from '../runtime/ending.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { sweep } from '../runtime/undo.ts';

export interface WipeZoneResult {
  readonly zone: string;
  readonly removed: number;
}

/** Removes what bears the tags of a zone and what nobody else knows of any more, and proves that nothing is left. */
export const wipeZone = (raw: unknown): Promise<WipeZoneResult> =>
  runOperation(operations.WipeZone, raw, async (operation, { zone, environment }) => {
    const lost = { zone, environment };
    const found = await operation.look('zone.lost', lost, `looking what bears the tags of ${zone}`);
    await approve(operation, found.hash, `remove ${found.count} things that bear the tags of ${zone}`);
    operation.keep(`what was left of ${zone} is being removed`);
    await operation.waitFor('zone.wiped', lost, {
      what: `everything that bears the tags of ${zone} to be gone`,
      summary: `removing ${zone}`,
      giveUpMs: HOUR,
      progressMs: 15 * MINUTE,
    });
    const left = await sweep({ zone, environment }, { kept: new Set(), undos: [] }, operation);
    if (left.length > 0) throw failLeftover(operation, [], left);
    operation.zoneEnds();
    return { zone, removed: found.count };
  });
