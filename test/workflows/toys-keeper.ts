/** Operations that have their zone, or a service of it, for themselves, and its keeper. */
import { scheduleActivity } from '@temporalio/workflow';
import { z } from 'zod';
import { operationInput } from '../../domain/operations/definition.ts';
import { approve } from '../../workflows/runtime/approval.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { SHORT_OPTIONS } from '../../workflows/runtime/retries.ts';
import { toyRowOf } from './toys-row.ts';

export { zoneKeeper as ZoneKeeper } from '../../workflows/lock/zone-keeper.ts';

const input = operationInput.extend({ zone: z.string(), service: z.string().optional() });
const row = { ...toyRowOf(input), conflicts: 'services' as const };

/** The same, once somebody has approved it. */
export const ToyAsker = (raw: unknown): Promise<number> =>
  runOperation({ ...row, approval: true }, raw, async (operation) => {
    await approve(operation, 'a plan', 'act');
    return scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
      ...SHORT_OPTIONS,
      summary: 'acting',
    });
  });

/** Acts once under its lease; returns the number of that. */
export const ToyHolder = (raw: unknown): Promise<number> =>
  runOperation(row, raw, (operation) =>
    scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
      ...SHORT_OPTIONS,
      summary: 'acting',
    }),
  );

/** The same, known by its type as one that adopts its zone. */
export const AdoptZone = ToyHolder;

/** The same, and with it ends the zone. */
export const ToyLast = (raw: unknown): Promise<number> =>
  runOperation(row, raw, (operation) => {
    operation.markZoneEnded();
    return scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
      ...SHORT_OPTIONS,
      summary: 'acting',
    });
  });
