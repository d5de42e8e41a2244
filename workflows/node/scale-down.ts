/** What NodeRemove checks in addition when the pool watch has started it, because no user has read its plan. */
import { MINUTE } from '../../domain/durations.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { steadily } from '../shared/steady-workloads.ts';
import {
  countInstances,
  emptyMachine,
  type RemoveMachineInput,
  type StateOfMachineToRemove,
} from './remove-machine.ts';

const RECOVERY_MS = 5 * MINUTE;

/** Drains an underused node, and fails unless every workload is then as healthy as it was. */
export async function emptyUnderusedMachine(
  operation: Operation,
  input: RemoveMachineInput,
  plan: RemovePlan,
  state: StateOfMachineToRemove,
): Promise<undefined> {
  const { zone, machine } = plan;
  const { alive, seen } = state;
  const keep = (why: string) => createDeclinedFailure(`The node stays, because ${why}`);
  if (!alive || !seen?.ready || seen.cordoned) throw keep('it is not ready, or a user has cordoned it');
  const withoutSurge = seen.services.filter((service) => seen.withoutSurge?.includes(service));
  for (const [service, count] of Object.entries(await countInstances(operation, plan, withoutSurge)))
    if (count <= 1) throw keep(`it runs the only instance of ${service}, which allows no surge`);
  const baseline = await operation.read['workloads.look']({}, 'noting which workloads are healthy', zone);
  const scaleDownSince = new Date().toISOString();
  await emptyMachine(operation, input, plan, { ...state, seen: { ...seen, scaleDownSince } });
  await operation.waitFor['workloads.healthy'](
    { ...steadily(baseline, RECOVERY_MS), scaleDownSince },
    {
      what: `the pods of ${machine} to be ready on other nodes`,
      then: 'the node stays',
      giveUpMs: RECOVERY_MS,
      cancelsAtOnce: true,
      zone,
    },
  );
}
