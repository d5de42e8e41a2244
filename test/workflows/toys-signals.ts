/** Toy operations for the tests of signals. */
import { defineSignal, condition, setHandler } from '@temporalio/workflow';
import type { ChildOperation } from '../../domain/operations.ts';
import { runChildOperation } from '../../workflows/runtime/child-operations.ts';
import { continueAsNewIfHistoryIsLong } from '../../workflows/runtime/continue-as-new.ts';
import { installOperationHandlers } from '../../workflows/runtime/controls.ts';
import type { Operation } from '../../workflows/runtime/operation.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { toyDefinition } from './toys-row.ts';

export { ToyZone } from './toys.ts';

const ask = (operation: Operation, id: string): Promise<string> =>
  operation.ask({ id, text: id, choices: ['retry', 'keep'], default: 'keep' });

/** Asks one question before continue-as-new and one after it. */
export function ToyTwoRuns(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation, { earlier }) => {
    await ask(operation, earlier === undefined ? 'first' : 'second');
    if (earlier === undefined) await continueAsNewIfHistoryIsLong(operation, null, 1);
  });
}

/** Runs a child operation that asks for approval, or that waits if the input has `wait`. */
export function ToyParent(raw: unknown): Promise<unknown> {
  return runOperation(toyDefinition, raw, (operation, { wait }) => {
    const input = wait ? { wait } : { approval: true };
    const child = { type: 'ToyZone', id: 'toy-child', what: 'make a toy', input };
    return runChildOperation(operation, child as unknown as ChildOperation);
  });
}

/** Waits for an activity of the Temporal worker of zone03. */
export function ToyWaitInZone(raw: unknown): Promise<unknown> {
  const options = { what: 'web to register', zone: 'zone03', progressMs: 1_000 };
  return runOperation(toyDefinition, raw, (operation) =>
    operation.waitFor['service.thawed']({ service: 'web' }, options),
  );
}

/** Asks two questions. The check of the sender `slow` lasts until the signal `finish-check`. */
export function ToySlowCheck(raw: unknown): Promise<string[]> {
  return runOperation(toyDefinition, raw, async (operation) => {
    let isChecked = false;
    setHandler(defineSignal('finish-check'), () => void (isChecked = true));
    installOperationHandlers(
      operation.status,
      () => undefined,
      ({ actor }) => (actor === 'slow' ? condition(() => isChecked).then(() => ({ actor })) : undefined),
    );
    return [await ask(operation, 'first'), await ask(operation, 'second')];
  });
}
