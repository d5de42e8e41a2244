/** The faults of the lock model. A paused process needs no step: any other step can run in the meantime. */
import { attemptOf, nameOf, replaced, type Attempt, type Operation, type Step, type World } from './model.ts';

export function* faultSteps(world: World): Generator<Step> {
  if (world.faults === 0) return;
  const afterFault = { ...world, faults: world.faults - 1 };
  for (const by of world.operations.keys()) yield* operationFaults(afterFault, by);
  for (const [k, { letGo }] of world.keepers.entries())
    if (letGo !== undefined)
      yield [
        `lock manager ${k + 1} is terminated and restarted`,
        { ...afterFault, keepers: replaced(world.keepers, k, {}) },
      ];
}

function* operationFaults(world: World, by: number): Generator<Step> {
  const operation = world.operations[by] as Operation;
  const { fence, state } = operation;
  const abandoned = world.attempts.map((one) => (one.by === by ? { ...one, lost: true } : one));
  const withOperation = (then: Operation, attempts: readonly Attempt[]): World => ({
    ...world,
    operations: replaced(world.operations, by, then),
    attempts,
  });
  if (state === 'asks' || state === 'works')
    yield [`${nameOf(by)} is terminated`, withOperation({ ...operation, state: 'terminated' }, abandoned)];
  if (fence === undefined) return;
  const again = [...abandoned, attemptOf(by, fence)];
  yield [
    `${nameOf(by)} is reset to after it got its lease`,
    withOperation({ fence, state: 'works', unsure: true }, again),
  ];
  yield [
    `${nameOf(by)} is reset to before it requested the lock`,
    withOperation({ state: 'asks', unsure: true }, abandoned),
  ];
  if (state === 'works')
    yield [
      `${nameOf(by)} abandons an activity and retries it`,
      withOperation({ ...operation, unsure: true }, again),
    ];
}

/**
 * Backs up or restores a database. The operator stops the Temporal workers for a restore, so their pending work is
 * lost and their in-flight requests have finished.
 */
export function* restoreSteps(world: World): Generator<Step> {
  const { copy, restored, faults, store, operations } = world;
  if (copy === undefined) {
    for (const which of ['temporal', 'store'] as const)
      yield [`the database of ${which} is copied`, { ...world, copy: { which, store, operations } }];
    return;
  }
  if (faults === 0 || restored > 0) return;
  const now = copy.which === 'store' ? { store: copy.store } : { operations: copy.operations };
  const then = { ...world, ...now, faults: faults - 1, restored: 1, grants: [] };
  const attempts = then.operations.flatMap(({ state, fence }, by) =>
    state === 'works' && fence ? [attemptOf(by, fence)] : [],
  );
  const keepers = world.keepers.map(({ letGo }) => (letGo ? { letGo } : {}));
  yield [`the database of ${copy.which} is restored`, { ...then, attempts, keepers }];
}
