/** The workflow ids of operations on services, and what such an operation tells other clients about itself. */
import { z } from 'zod';
import { lockScopeSchema } from '../lock/scope.ts';

/** The id of an operation that queues behind `id`. Service names have no underscores, so it is no other service's id. */
export const queuedId = (id: string): string => `${id}_next`;

/** The id of a services file's apply while another apply has `services-ZONE`. */
export const concurrentApplyId = (zone: string | undefined, name: string): string =>
  `services-${zone}_${name}`;

/** Removes what `queuedId` and `concurrentApplyId` append. */
export const baseIdOf = (id: string): string => id.replace(/_.*/, '');

/** The ids that clients give the operations on these services or applications. */
export const serviceOperationIds = (zone: string | undefined, names: readonly string[]): string[] =>
  names
    .flatMap((name) => [
      `services-${zone}-${name}`,
      concurrentApplyId(zone, name),
      `remove-${zone}-${name}`,
      `roll-${zone}-${name}`,
    ])
    .flatMap((id) => [id, queuedId(id)]);

/** The starter writes this memo field, so neither a right nor the lock depends on it. */
export const INTENT_MEMO = 'intent';

const intentSchema = z.object({ locks: lockScopeSchema });
type Intent = z.output<typeof intentSchema>;

/** An operation without the field, such as one that was started in the Temporal UI, may lock every service. */
export const intentIn = (memo: Readonly<Record<string, unknown>> | undefined): Intent =>
  intentSchema.safeParse(memo?.[INTENT_MEMO]).data ?? { locks: { part: 'services' } };
