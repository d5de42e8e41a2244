/**
 * Rolls the nodes of a cluster that zonewright has not created. Every activity runs in the process of the user's command, and
 * the progress is kept in the cluster, so a new workflow can continue where a lost one has stopped.
 */
import { ApplicationFailure, sleep } from '@temporalio/workflow';
import type { NextBatch } from '../../activities/node-roll/roll-queries.ts';
import { MINUTE } from '../../domain/durations.ts';
import { KUBELET_REPORT_MS } from '../../domain/node-roll/evidence.ts';
import { nodeCount } from '../../domain/node-roll/plan-text.ts';
import { topicOfQuestion } from '../../domain/node-roll/record.ts';
import { nodeRollOperations, type NodeRollResult } from '../../domain/operations/node-roll.ts';
import { collapseFinishedSteps, continueAsNewIfHistoryIsLong } from '../runtime/continue-as-new.ts';
import { closedUntil } from '../runtime/maintenance-window.ts';
import type { Operation } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { rollNode, type InTurn } from './roll/roll-node.ts';
import { RollRun } from './roll/roll-run.ts';

/** The largest batch adds about 1,400 events. */
const MAX_EVENTS_BEFORE_BATCH = 400;

export function nodeRoll(raw: unknown): Promise<NodeRollResult> {
  return runOperation(nodeRollOperations.NodeRoll, raw, {
    plan: async (_operation, { plan: hash, action }) => ({ plan: hash, hash, action }),
    async apply(operation: Operation<object>, input, hash) {
      const run = new RollRun(operation, input);
      await operation.mutate['roll.begin']({ hash }, 'beginning the roll', run.zone);
      return rollBatches(run);
    },
    resume: (operation, input) => rollBatches(new RollRun(operation, input)),
    afterFailure: (operation, input) => releaseNodes(new RollRun(operation, input)),
  });
}

async function rollBatches(run: RollRun): Promise<NodeRollResult> {
  const { operation, zone } = run;
  for (;;) {
    const batch = await operation.read['roll.next']({}, 'choosing the next nodes', zone);
    if (batch.nodes.length === 0) return sumUp(run);
    if (batch.rolled > 0 || batch.isBegun || batch.hasSkipped) run.commitChanges();
    collapseFinishedSteps(operation, `${nodeCount(batch.rolled)} had the action`);
    await continueAsNewIfHistoryIsLong(operation, {}, MAX_EVENTS_BEFORE_BATCH);
    if (!batch.isBegun && !(await admit(run, batch))) continue;
    await rollBatch(run, batch);
  }
}

/** Returns false if the batch must be chosen again. */
async function admit(run: RollRun, { nodes, rolled, expect }: NextBatch): Promise<boolean> {
  const { operation, zone, input } = run;
  const names = nodes.map(({ name }) => name);
  await waitForWindow(run);
  for (const node of names) {
    const end = await run.waitOrAsk(
      `${node} to be ready for its turn`,
      (options) => operation.waitOrThrow['roll.nodeReady']({ node }, options),
      { skip: 'goes on without this node' },
    );
    if (end === 'skip') return run.leaveOut(node, 'skipped').then(() => false);
  }
  // If the probe cannot work in this cluster, the user learns that before a node is touched.
  if (rolled === 0 && expect !== 'removal')
    await operation.asStep('try the probe', () =>
      run.probe(names[0]!, 'the probe to pass before any change (see --probe-image and --probe-namespace)', {
        continue: 'begins anyway',
      }),
    );
  await waitForHealth(run, `before ${names.join(', ')}`, 0);
  if (input.window !== undefined && (await closedUntil(operation, input.window)) !== undefined) return false;
  await operation.mutate['roll.take']({ nodes: names }, 'beginning the batch', zone);
  return true;
}

async function waitForWindow({ operation, input: { window } }: RollRun): Promise<void> {
  const opensMs = window === undefined ? undefined : await closedUntil(operation, window);
  if (opensMs === undefined) return;
  const wait = {
    what: `the maintenance window (${window})`,
    until: new Date(opensMs).toISOString(),
    then: 'the next node begins',
  };
  await operation.status.whileWaiting(wait, () =>
    sleep(Math.max(1, opensMs - Date.now()), { summary: 'waiting for the maintenance window' }),
  );
}

async function rollBatch(run: RollRun, { nodes, expect }: NextBatch): Promise<void> {
  const { operation, zone, input } = run;
  let last: Promise<unknown> = Promise.resolve();
  const inTurn: InTurn = (drain) => (last = last.then(drain)) as ReturnType<typeof drain>;
  const rolls: Promise<void>[] = [];
  const start =
    ({ name, stage }: NextBatch['nodes'][number]) =>
    (): Promise<void> =>
      rolls[rolls.push(rollNode(run, name, stage, { inTurn, expect })) - 1]!;
  // After a failure, no activity of the other nodes may run beside the release.
  await operation.runConcurrently(...nodes.map(start)).finally(() => Promise.allSettled(rolls));
  const names = nodes.map(({ name }) => name).join(', ');
  await operation.asStep(`soak after ${names}`, () => waitForHealth(run, `after ${names}`, input.soakMs));
  await operation.mutate['roll.finishBatch']({}, 'finishing the batch', zone);
}

async function waitForHealth(run: RollRun, when: string, steadyMs: number): Promise<void> {
  const end = await run.waitOrAsk(
    `the workloads and the checks to be healthy ${when}`,
    (options) => run.operation.waitOrThrow['roll.healthy']({ steadyMs }, options),
    { continue: 'accepts them as they are' },
    run.input.timeoutMs + (steadyMs > 0 ? Math.max(steadyMs, KUBELET_REPORT_MS) : 0),
  );
  if (end === 'continue') await run.passOver(`the workloads and the checks ${when}`, true);
}

async function sumUp({ operation, zone }: RollRun): Promise<NodeRollResult> {
  const result = await operation.read['roll.result']({}, 'summing up', zone);
  if (result.skipped.length === 0) return result;
  operation.commit(`${nodeCount(result.rolled)} rolled`);
  throw ApplicationFailure.nonRetryable(
    `The roll has ended without ${result.skipped.join(', ')}`,
    'GateFailed',
  );
}

async function releaseNodes({ operation, zone }: RollRun): Promise<void> {
  operation.wayBack =
    'Nodes may still be cordoned. "zonewright node roll --abort" uncordons those that are healthy.';
  const options = { zone, giveUpMs: MINUTE };
  const stoppedAt = operation.status.decisions.findLast(({ choice }) => choice === 'abort');
  const question = stoppedAt && topicOfQuestion(stoppedAt.question);
  // A record that stays in the cluster refuses other rolls, so the failure must not say that everything was undone.
  const keepRecord = (what: string): void => {
    if (!operation.hasCommitted) operation.commit(what);
  };
  const { cordoned, endsWithSkips, isUnfinished } = await operation.mutateNonCancellable['roll.release'](
    { question },
    'uncordoning the untouched nodes',
    options,
  ).catch((error: unknown) => {
    keepRecord('the roll may have recorded where it stopped');
    throw error;
  });
  if (isUnfinished) keepRecord('the roll has recorded where it stopped');
  const still = cordoned.length > 0 ? `Still cordoned: ${cordoned.join(', ')}. ` : '';
  operation.wayBack = endsWithSkips
    ? 'Look after the skipped nodes, which can still be cordoned. Then "zonewright node roll --abort" allows a new roll.'
    : `${still}The same command continues the roll, and "zonewright node roll --abort" ends it.`;
}
