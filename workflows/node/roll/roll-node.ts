/** Takes one node from its drain to its uncordon. */
import { takesNodeDown } from '../../../domain/node-roll/evidence.ts';
import { hasReached, type Stage } from '../../../domain/node-roll/record.ts';
import { drainNode, type DrainedMachine, type DrainedNode } from '../drain.ts';
import { restartDeployments } from '../restart-deployments.ts';
import type { RollRun } from './roll-run.ts';

/** Runs the drains of a batch one after the other. Two at once could each count on the pods of the other node. */
export type InTurn = <T>(drain: () => Promise<T>) => Promise<T>;

/**
 * How a step ends. `next` goes on, and so does `undrained`, with pods still on the node. `again` drains the node and runs the action
 * again. The others leave the node out.
 */
type Turn = 'next' | 'undrained' | 'again' | 'gone' | 'skipped';

interface BatchSettings {
  readonly inTurn: InTurn;
  /** The value of `--expect`. */
  readonly expect: string;
}

const SKIP = 'goes on without this node';
const WITH_PODS = 'runs the action with the pods in place';
const RETRY = 'runs the action again';

export async function rollNode(
  run: RollRun,
  node: string,
  first: Stage,
  { inTurn, expect }: BatchSettings,
): Promise<void> {
  const { operation, zone } = run;
  if (first === 'uncordoned') return;
  for (let hasStarted = hasReached(first, 'started'); ;) {
    const steps: (readonly [string, (last: Turn) => Promise<Turn>])[] = [
      [`prepare ${node}`, () => prepare(run, node)],
      [`drain ${node}`, () => inTurn(() => drain(run, node))],
      [`run the action for ${node}`, (last) => act(run, node, expect, last === 'undrained')],
      [`wait for ${node}`, () => waitForReturn(run, node)],
    ];
    if (expect !== 'removal') steps.push([`probe ${node}`, () => probe(run, node)]);
    let turn = 'next' as Turn;
    for (const [name, step] of steps.slice(hasStarted ? 2 : 0))
      if (turn === 'next' || turn === 'undrained') turn = await operation.asStep(name, () => step(turn));
    if (turn === 'gone' || turn === 'skipped') return run.leaveOut(node, turn);
    if (turn !== 'again') return operation.mutate['roll.uncordon']({ node }, `uncordoning ${node}`, zone);
    hasStarted = !(await operation.mutate['roll.again']({ node }, `preparing another run for ${node}`, zone));
  }
}

async function prepare(run: RollRun, node: string): Promise<Turn> {
  for (;;) {
    const end = await run.waitOrAsk(
      `the preparation of ${node}`,
      (options) => run.operation.waitOrThrow['roll.before']({ node }, options),
      {},
    );
    if (!end.result) return 'next';
    const choice = await run.ask(`--before for ${node}`, `For ${node}, ${end.result}`, {
      retry: 'runs it again',
      continue: 'drains the node anyway',
      skip: SKIP,
    });
    if (choice === 'skip') return 'skipped';
    if (choice === 'continue') return run.passOver(`--before for ${node}`).then(() => 'next');
  }
}

async function drain(run: RollRun, node: string): Promise<Turn> {
  const { operation, zone } = run;
  const seen = await operation.mutate['roll.cordon']({ node }, `cordoning ${node}`, zone);
  if (!seen) return 'gone';
  const { uid, ready, losses, mayStop, newestPodMs } = seen;
  const askAboutLosses = () =>
    run.ask(`losses of ${node}`, `Rolling ${node} deletes ${losses.join('; ')}`, {
      continue: 'accepts that',
      skip: SKIP,
    });
  if (losses.length > 0 && (await askAboutLosses()) === 'skip') return 'skipped';
  const target = { zone, machine: node, node, uid, ready, mayStop, newestPodMs, blocked: [] };
  run.commitChanges();
  const restarted = await restartDeployments(operation, target, seen);
  const unprotected = (seen.restarts ?? []).filter(
    (name) => !restarted?.deployments.includes(name) && !mayStop.includes(`Deployment ${name}`),
  );
  const choice = unprotected.length > 0 ? await askAboutRestarts(run, node, unprotected) : 'continue';
  if (choice !== 'continue') return choice === 'retry' ? drain(run, node) : 'skipped';
  return evict(run, { ...target, restarted });
}

const askAboutRestarts = (run: RollRun, node: string, deployments: readonly string[]) =>
  run.ask(
    `restarts on ${node}`,
    `No new pod could be started for ${deployments.join(', ')}, whose only pods are on ${node}; a quota or a policy may refuse that`,
    {
      retry: 'tries again',
      continue: 'evicts the pods, which is an outage until they have started again',
      skip: SKIP,
    },
  );

async function evict(run: RollRun, target: DrainedNode): Promise<Turn> {
  let turn: Turn = 'next';
  const machine: DrainedMachine = {
    // Nothing here can tell a dead machine from one that is cut off, so the user decides at the deadline.
    isRunning: async () => true,
    atDeadline: 'you are asked what to do',
    async ask(because, _round, canDelete) {
      const force = canDelete ? { 'skip-budgets': 'deletes the pods regardless' } : { continue: WITH_PODS };
      const choice = await run.ask<string>(`drain of ${target.machine}`, because, {
        wait: 'waits again',
        ...force,
        skip: SKIP,
      } as Record<string, string>);
      if (choice === 'wait' || choice === 'skip-budgets') return choice;
      turn = choice === 'skip' ? 'skipped' : 'undrained';
      return 'leave-pods';
    },
  };
  await drainNode(run.operation, target, machine, run.input.drainDeadlineMs);
  return turn;
}

async function act(run: RollRun, node: string, expect: string, despitePods: boolean): Promise<Turn> {
  const topic = `action for ${node}`;
  const end = await run.waitOrAsk(
    `the action for ${node} to end`,
    (options) => run.operation.waitOrThrow['roll.act']({ node, despitePods }, options),
    // Without such evidence, or after a `skip`, the action could still take this node down beside the next.
    (takesNodeDown(expect)
      ? { continue: 'waits only for its evidence, while the action may go on' }
      : {}) as { continue: string },
  );
  if (end === 'continue') return run.passOver(`the exit code of the ${topic}`).then(() => 'next');
  const { result } = end;
  if (result.state === 'gone') return 'gone';
  if (result.state === 'succeeded') return 'next';
  const drainAgain = { retry: 'drains it again', skip: SKIP };
  if (result.state === 'undrained')
    return TURNS[
      await run.ask(`cordon of ${node}`, `${node} has been uncordoned or changed since its drain`, drainAgain)
    ];
  if (result.state === 'occupied') {
    const choices = { ...drainAgain, continue: WITH_PODS };
    const choice = await run.ask(
      `new pods of ${node}`,
      `${node} has got ${result.pods} since its drain`,
      choices,
    );
    return choice === 'continue' ? act(run, node, expect, true) : TURNS[choice];
  }
  const because =
    result.state === 'failed'
      ? `For ${node}, ${result.failure}`
      : `An earlier process started the action for ${node}, and it may have failed or still be running`;
  const hasEvidence = result.state === 'unknown' && result.hasEvidence;
  const choice = hasEvidence
    ? 'continue'
    : await run.ask(`${result.state} ${topic}`, because, {
        retry: RETRY,
        continue: 'treats it as done',
        skip: SKIP,
      });
  if (choice === 'continue') await run.passOver(`the exit code of the ${topic}`);
  return TURNS[choice];
}

const TURNS = { retry: 'again', continue: 'next', skip: 'skipped' } as const;

async function waitForReturn(run: RollRun, node: string): Promise<Turn> {
  const end = await run.waitOrAsk(
    `${node} to come back from its action`,
    (options) => run.operation.waitOrThrow['roll.returned']({ node }, options),
    { retry: RETRY, skip: `${SKIP}, which stays cordoned` },
  );
  return typeof end === 'string' ? TURNS[end] : 'next';
}

async function probe(run: RollRun, node: string): Promise<Turn> {
  const end = await run.probe(node, `${node} to pass its probe`, {
    continue: 'uncordons it anyway',
    skip: `${SKIP}, which stays cordoned`,
  });
  if (end === 'continue') await run.passOver(`the probe of ${node}`);
  return end === 'skip' ? 'skipped' : 'next';
}
