import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { timeLimitMsSchema, operationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';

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
      limitMs: timeLimitMsSchema.default(HOUR),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;
