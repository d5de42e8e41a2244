import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { timeLimitMsSchema, operationInput, type OperationDefinition } from './definition.ts';

export const environmentOperations = {
  CleanUp: {
    summary:
      'Write the records of terminated operations, find the resources that they left, and optionally remove those',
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
