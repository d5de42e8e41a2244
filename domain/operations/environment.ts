import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { timeLimitMsSchema, operationInput, type OperationDefinition } from './definition.ts';
import type { Kind } from '../resources/index.ts';
import type { InterruptedOperation } from './terminated.ts';
import * as short from './short-inputs.ts';

const leftCordonSchema = z.strictObject({
  zone: z.string().min(1),
  node: z.string().min(1),
  instanceId: z.string(),
  /** The operation that cordoned the node, and is no longer running. */
  operation: z.string().min(1),
});
export type LeftCordon = z.output<typeof leftCordonSchema>;

export const environmentOperations = {
  CleanUp: {
    summary:
      'Write an operation record to the zone store for each terminated operation, find the resources that those operations left behind, and optionally delete them',
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'keep',
    everyZone: true,
    shortInput: z.strictObject({
      remove: short.flag('Delete the leftover resources instead of only listing them.'),
    }),

    input: operationInput.extend({
      /** Remove the leftovers. Default: only report them. */
      remove: z.boolean().default(false),
      /** Drains to undo. */
      uncordon: z.array(leftCordonSchema).optional(),
      limitMs: timeLimitMsSchema.default(HOUR),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface RemainingResource {
  readonly kind: Kind;
  readonly id: string;
  /** The step and operation that created the resource, according to its tags. */
  readonly step?: string;
  readonly operation?: string;
  /** Why it could not be removed. */
  readonly because?: string;
}

export interface CleanUpResult {
  /** Operations that were terminated or timed out and now have a record, and other ended ones that have left resources. */
  readonly cutOff: readonly Pick<InterruptedOperation, 'operation' | 'outcome' | 'zone'>[];
  /** Resources that the interrupted operations left behind, except a zone's, which are deleted with the zone or node. */
  readonly left: readonly RemainingResource[];
  readonly removed: number;
}

export interface EnvironmentResults {
  readonly CleanUp: CleanUpResult;
}
