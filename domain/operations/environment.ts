import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { timeLimitMsSchema, operationInput, type OperationDefinition } from './definition.ts';

export const environmentOperations = {
  CleanUp: {
    summary:
      'Write an operation record to the zone store for each terminated operation, find the resources that those operations left behind, and optionally delete them',
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'keep',
    input: operationInput.extend({
      /** Remove the leftovers. Default: only report them. */
      remove: z.boolean().default(false),
      limitMs: timeLimitMsSchema.default(HOUR),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;
