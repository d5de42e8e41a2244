/** The checks of a join, which differ by the machine's role. Add a director's or a border's health check to `shared/machine-health.ts`. */
import { MINUTE } from '../../../domain/durations.ts';
import { isStartedByZoneWatch } from '../../../domain/operations/definition.ts';
import type { NodeJoinResult } from '../../../domain/operations/node.ts';
import { nodeName } from '../../../domain/pki/facts.ts';
import { requireOutput } from '../../../domain/plan.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import { instanceStep } from '../../../domain/zone/steps/machine-steps.ts';
import type { Operation } from '../../runtime/operation.ts';
import { addBorderToTraffic } from '../border.ts';
import { checkEtcdAcceptsMember, membersAfter, whyDirectorIsNeeded } from '../director.ts';
import { checkBorderHealth, checkDirectorHealth } from '../../shared/machine-health.ts';
import { recordMachineWorks } from '../proven-machine.ts';
import type { Join, JoiningMachine } from './join.ts';

/** A director or a border always has a plan of its own. */
const hasRole = (one: JoiningMachine, role: 'director' | 'border'): one is JoinPlan =>
  one.machine.role === role;

const borderOf = ({ location }: Join, { domain, machine }: JoinPlan) => ({
  ...location,
  domain,
  machine: machine.name,
});

export async function checkZoneAcceptsMachines({ operation, location, machines }: Join): Promise<void> {
  await waitForApiServer(operation, location.zone);
  for (const plan of machines.filter((one) => hasRole(one, 'director'))) {
    await checkEtcdAcceptsMember(operation, plan);
    operation.guardRollback(() => whyDirectorIsNeeded(operation, plan));
  }
}

/** @param wait `operation.waitOrThrow` leaves a worker node's failure to the caller */
export async function checkMachineHealth(
  join: Join,
  one: JoiningMachine,
  wait: Operation['waitFor'],
): Promise<NodeJoinResult['answered']> {
  const instanceId = requireOutput(join.refs, instanceStep(one.machine.name));
  if (hasRole(one, 'director')) await checkDirectorHealth(join.operation, one.machine, membersAfter(one));
  else if (hasRole(one, 'border')) await checkBorderHealth(join.operation, borderOf(join, one), instanceId);
  else return checkWorkerNodeHealth(join, one, instanceId, wait);
  await recordMachineWorks(join.operation, { ...join.location, machine: one.machine.name });
  return undefined;
}

export async function addBordersToTraffic(join: Join): Promise<void> {
  const { operation, machines, ledger } = join;
  for (const plan of machines.filter((one) => hasRole(one, 'border')))
    await operation.passCommitPoint(`${plan.machine.name} receives traffic`, () =>
      addBorderToTraffic(operation, ledger, borderOf(join, plan)),
    );
}

/** Waits until the API server is ready. Called before launching a machine, whose join cannot be confirmed without it. */
const waitForApiServer = (operation: Operation, zone: string) =>
  operation.waitFor['apiserver.ready'](
    {},
    {
      what: 'the API server to be ready',
      giveUpMs: 10 * MINUTE,
      progressMs: MINUTE,
      zone,
    },
  );

export const testPodOf = ({
  machine,
  hash,
}: Pick<JoinPlan, 'machine' | 'hash'>): { readonly name: string } => ({
  name: `join-${machine.name}-${hash.slice(0, 8)}`,
});

/** The node is ready, and the border reaches a test pod on it over the new routes. */
async function checkWorkerNodeHealth(
  { operation, location: { zone } }: Join,
  { machine, hash }: JoiningMachine,
  instanceId: string,
  wait: Operation['waitFor'],
): Promise<NodeJoinResult['answered']> {
  const node = nodeName({ instanceId, role: 'worker' });
  await wait['node.ready']({ node, instanceId }, { what: `node ${node} to be ready`, zone });
  const probe = testPodOf({ machine, hash });
  operation.afterFailure(async ({ kept }) => {
    if (!kept)
      await operation.mutateNonCancellable['pod.remove'](probe, 'deleting the test pod after a failure', {
        zone,
      });
  });
  const answered = await wait['pod.answers'](
    { ...probe, node, ...(isStartedByZoneWatch(operation.input.actor) && { unlessWebhookIsDown: true }) },
    { what: `a pod on ${machine.name} to answer`, zone },
  );
  await operation.mutate['pod.remove'](probe, 'deleting the test pod', zone);
  if (answered.skippedBecause === undefined) return answered;
  const summary = `skipped the test pod on ${machine.name}: ${answered.skippedBecause}`;
  operation.status.step(`machines/${machine.name}/test-pod`, { state: 'done', summary });
  return undefined;
}
