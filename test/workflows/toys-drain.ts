/** The product's workflows, and its drain as an operation of its own, because a zone without machines cannot remove a node. */
import { z } from 'zod';
import { operationInput } from '../../domain/operations/definition.ts';
import { drainNode } from '../../workflows/node/drain.ts';
import { drainedInstance } from '../../workflows/node/drained-instance.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { toyDefinitionOf } from './toys-row.ts';

export * from '../../workflows/index.ts';

const input = operationInput.extend({ zone: z.string(), plan: z.any(), deadlineMs: z.number() });

export const ToyDrain = (raw: unknown): Promise<string> =>
  runOperation(toyDefinitionOf(input), raw, (operation, { plan, deadlineMs }) =>
    drainNode(operation, plan, drainedInstance(operation, plan), deadlineMs),
  );
