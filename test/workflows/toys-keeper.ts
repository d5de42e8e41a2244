/** Toy operations that lock a zone or one service of it, and the real lock manager. */
import { scheduleActivity, condition, defineSignal, setHandler, sleep } from '@temporalio/workflow';
import { z } from 'zod';
import { operationInput } from '../../domain/operations/definition.ts';
import { runChildOperationOnce } from '../../workflows/runtime/child-operations.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../../workflows/runtime/retries.ts';
import { toyDefinitionOf } from './toys-row.ts';

export { zoneKeeper as ZoneKeeper } from '../../workflows/lock/zone-keeper.ts';

const input = operationInput.extend({
  zone: z.string(),
  service: z.string().optional(),
  role: z.string().optional(),
});
const row = { ...toyDefinitionOf(input), conflicts: 'zone' as const };
const rowFor = ({ service }: z.input<typeof input>) =>
  service ? { ...row, conflicts: 'services' as const } : row;

/** Like `ToyHolder`, but waits for approval first. */
export const ToyAsker = (raw: unknown): Promise<number> =>
  runOperation({ ...row, approval: true }, raw, {
    plan: async () => ({ plan: undefined, hash: 'a plan', action: 'act' }),
    apply: (operation) =>
      scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
        ...SHORT_ACTIVITY_OPTIONS,
        summary: 'acting',
      }),
  });

/** Runs one mutation under its lease, and returns the fence number. */
export const ToyHolder = (raw: z.input<typeof input>): Promise<number> =>
  runOperation(rowFor(raw), raw, (operation) =>
    scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
      ...SHORT_ACTIVITY_OPTIONS,
      summary: 'acting',
    }),
  );

/** `ToyHolder` under the workflow type that the lock manager treats as an adoption. */
export const AdoptZone = ToyHolder;

/** Like `ToyHolder`, but also marks the zone as destroyed. */
export const ToyLast = (raw: unknown): Promise<number> =>
  runOperation(row, raw, (operation) => {
    operation.markZoneEnded();
    return scheduleActivity<number>('toy.act', [{ lease: operation.lease }], {
      ...SHORT_ACTIVITY_OPTIONS,
      summary: 'acting',
    });
  });

export const NodeJoin = (raw: z.input<typeof input>): Promise<number> =>
  ToyHolder({ ...raw, role: 'worker' });
export const EtcdRestore = ToyHolder;
export const RestoreObjects = ToyHolder;

/** Asks a question whose default is the name of the zone. */
export const ToyBlocked = (raw: z.input<typeof input>): Promise<string> =>
  runOperation(rowFor(raw), raw, (operation, { zone }) =>
    operation.ask({ id: 'toy', text: '?', choices: ['retry', zone], default: zone }),
  );

/** Like `ToyHolder`, but an abort does not end its mutation. */
export const ToyStuck = (raw: unknown): Promise<number> =>
  runOperation(row, raw, (operation) =>
    operation.passCommitPoint('it acts', () =>
      scheduleActivity<number>('toy.act', [{ lease: operation.lease }], SHORT_ACTIVITY_OPTIONS),
    ),
  );

/** Like `ToyHolder`, but first releases the lock until it gets the signal `open`. */
export const ToyYielder = (raw: unknown): Promise<number> =>
  runOperation(row, raw, async (operation) => {
    let isOpen = false;
    setHandler(defineSignal('open'), () => void (isOpen = true));
    await operation.withoutLock(() =>
      operation.status.whileWaiting({ what: 'its window' }, () => condition(() => isOpen)),
    );
    return scheduleActivity<number>('toy.act', [{ lease: operation.lease }], SHORT_ACTIVITY_OPTIONS);
  });

/** Takes two steps side by side after the signal `open`. With the service `lockless`, it takes no lock. */
export function ToySteps(raw) {
  let isOpen = false;
  setHandler(defineSignal('open'), () => void (isOpen = true));
  return runOperation(
    raw.service === 'lockless' ? { ...row, conflicts: 'nothing' } : row,
    raw,
    async (operation) => {
      await condition(() => isOpen);
      const step = () => operation.waitIfPaused().then(() => 'stepped');
      return Promise.all([step(), step()]);
    },
  );
}

/** Runs these mutations in turn, and then waits for the signal `open`. With the service `lockless`, it takes no lock. */
export function ToyMutator(raw) {
  let isOpen = false;
  setHandler(defineSignal('open'), () => void (isOpen = true));
  return runOperation(
    raw.service === 'lockless' ? { ...row, conflicts: 'nothing' } : row,
    raw,
    async (operation, { role }) => {
      // A command that directly follows the local activity at the start can precede the news of a reset.
      await sleep(1);
      for (const name of role.split(' '))
        await scheduleActivity(name, [{ lease: operation.lease }], SHORT_ACTIVITY_OPTIONS);
      await operation.status.whileWaiting({ what: 'the signal' }, () => condition(() => isOpen));
    },
  );
}

/** Waits for the signal `open` behind a commit point. Its rollback runs `toy.shift`. */
export function ToyCommitter(raw) {
  let isOpen = false;
  setHandler(defineSignal('open'), () => void (isOpen = true));
  return runOperation(row, raw, async (operation) => {
    const act = (name) => scheduleActivity(name, [{ lease: operation.lease }], SHORT_ACTIVITY_OPTIONS);
    await act('toy.create');
    operation.afterFailure(async () => void (operation.hasCommitted || (await act('toy.shift'))));
    await operation.passCommitPoint('the old one is deleted', async () => {
      await act('toy.grow');
      await operation.status.whileWaiting({ what: 'the signal' }, () => condition(() => isOpen));
    });
  });
}

/** Runs two children under one workflow id. The type is one whose children count as zonewright's. */
export const UpgradeZone = (raw) =>
  runOperation({ ...row, conflicts: 'nothing' }, raw, async (operation, { zone }) => {
    const child = { type: 'ToyMutator', id: `${zone}-child`, input: { zone, role: 'toy.grow' } };
    for (const what of ['first', 'second']) await runChildOperationOnce(operation, { ...child, what });
  });
