import { z } from 'zod';
import { bakeInputsSchema } from '../image/bake.ts';
import { operationInput, type OperationDefinition } from './definition.ts';

export const imageOperations = {
  BakeAmi: {
    summary: 'Bake an AMI from a source AMI and a recipe, boot-test it, mark it verified',
    conflicts: 'nothing',
    again: 'shares',
    startedBy: ['person'],
    approval: false,
    onFailure: 'roll-back',
    input: operationInput.extend({
      content: bakeInputsSchema,
      bucket: z.string().min(3),
      availabilityZone: z.string().min(1),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;
