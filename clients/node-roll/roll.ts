/** The course of `node roll`: the plan, its approval, the Lease, and the operation. */
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../bin/installation.ts';
import { ClientError, EXIT, type ExitCode } from '../../connections/errors.ts';
import type { HeldRoll, OpenRolledCluster, RolledCluster } from '../../connections/node-roll.ts';
import { nodeCount, rollPlanText, rollResultText } from '../../domain/node-roll/plan-text.ts';
import type { RollPlan, RollSettings } from '../../domain/node-roll/plan.ts';
import { nodeRollId, type NodeRollResult } from '../../domain/operations/node-roll.ts';
import { formatUtcTime } from '../../domain/text/time.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { reportOutcome, type FollowOutcome } from '../terminal/conclude.ts';
import { confirm } from '../terminal/confirm.ts';
import type { Output } from '../terminal/output.ts';
import { rollSettingsOf, type RollOptions } from './settings.ts';
import type { OpenTemporal } from './temporal.ts';

export async function rollNodes(
  output: Output,
  nodes: readonly string[],
  options: RollOptions,
): Promise<ExitCode> {
  const settings = options.abort ? undefined : rollSettingsOf(nodes, options);
  // `clients/` must not import `workers/`.
  const { openRolledCluster } = (await import(
    pathToFileURL(modulePath('workers/node-roll/main.ts')).href
  )) as {
    openRolledCluster: OpenRolledCluster;
  };
  const cluster = await openRolledCluster(
    { file: options.kubeconfig, context: options.kubeContext },
    (line) => output.progress(line),
  );
  try {
    return await (settings
      ? planAndRoll({ output, cluster, options }, settings)
      : abortRoll({ output, cluster, options }));
  } finally {
    await cluster.close();
  }
}

interface Command {
  readonly output: Output;
  readonly cluster: RolledCluster;
  readonly options: RollOptions;
}

async function planAndRoll(command: Command, settings: RollSettings): Promise<ExitCode> {
  const { output, cluster, options } = command;
  const plan = await cluster.plan(settings);
  const { context } = plan.cluster;
  const text = rollPlanText(plan, settings, { soakMs: options.soak, window: options.window });
  if (options.plan) {
    output.result({ ...plan, format: 'node-roll-plan/1' }, text);
    return EXIT.done;
  }
  if (plan.nodes.length === 0 && plan.continues === undefined) {
    const result = { rolled: 0, gone: [], skipped: [], unchecked: [], onOneNode: [] };
    output.result(
      { format: 'outcome/1', operation: null, state: 'done', result },
      `the nodes of context "${context}" have ${settings.expect}`,
    );
    return EXIT.done;
  }
  if (options.answer !== undefined && plan.continues?.question === undefined)
    throw new ClientError(
      'usage',
      `Cannot use --answer: no roll of context "${context}" has stopped at a question`,
    );
  output.progress(text);
  if (plan.missingPermissions.length > 0)
    throw new ClientError(
      'refused',
      `Cannot roll the nodes: the user of context "${context}" lacks the permissions above`,
    );
  await confirm(output, {
    question: `Roll ${nodeCount(plan.nodes.length)} of "${context}"?`,
    yes: options.yes,
  });
  const starting = import('./temporal.ts').then(({ openTemporal }) =>
    openTemporal((line) => output.progress(line)),
  );
  starting.catch(() => undefined);
  let held: HeldRoll | undefined;
  let outcome: FollowOutcome<NodeRollResult> | undefined;
  try {
    held = await cluster.hold(settings, plan, currentUserIdentity());
    outcome = await runOperation(command, held, starting, plan, text);
  } finally {
    await held?.waitForCommands();
    await (await starting.catch(() => undefined))?.close();
    // Last, because once the record of a finished roll is gone, the same command begins a new roll.
    await held?.close(outcome?.state === 'done');
  }
  return reportOutcome(output, outcome, {}, (result) => rollResultText(context, result));
}

async function runOperation(
  { output, options }: Command,
  held: HeldRoll,
  starting: Promise<OpenTemporal>,
  plan: RollPlan,
  text: string,
): Promise<FollowOutcome<NodeRollResult>> {
  const [workers, temporal, { runRollOperation }] = await Promise.all([
    held.startWorkers(starting.then(({ forWorkers }) => forWorkers)),
    starting,
    import('./operation.ts'),
  ]);
  const { uid, context } = plan.cluster;
  const input = {
    environment: temporal.context?.environment.name ?? 'none',
    cluster: uid,
    plan: plan.hash,
    action: `roll ${nodeCount(plan.nodes.length)} of "${truncate(context, 300)}"`,
    soakMs: options.soak,
    drainDeadlineMs: options.drainDeadline,
    timeoutMs: options.timeout,
    window: options.window,
  };
  const request = { type: 'NodeRoll', id: nodeRollId(uid), hash: plan.hash, input, plan: text } as const;
  const requester = { actor: currentUserIdentity(), reason: options.reason };
  const stop = new AbortController();
  const roll = {
    output,
    temporal,
    request,
    requester,
    answer:
      options.answer === undefined ? undefined : { choice: options.answer, topic: plan.continues?.question },
    mayJoin: plan.continues?.isAfterActions === true,
  };
  try {
    return await Promise.race([
      runRollOperation({ ...roll, signal: stop.signal }),
      held.lost,
      workers.failed,
      temporal.failed,
    ]);
  } finally {
    stop.abort();
    await workers.stop();
  }
}

async function abortRoll({ output, cluster, options }: Command): Promise<ExitCode> {
  const { context } = cluster.identity;
  const found = await cluster.findUnfinished();
  const about = found
    ? `the roll that ${found.startedBy} began at ${formatUtcTime(found.startedAt)}, which has finished ${nodeCount(found.rolled)}`
    : undefined;
  if (about === undefined || options.plan) {
    output.result(
      { format: 'node-roll-abort/1', ended: false, cordoned: [] },
      about ? `would end ${about}` : `context "${context}" has no unfinished roll`,
    );
    return EXIT.done;
  }
  await confirm(output, { question: `In "${context}", end ${about}?`, yes: options.yes });
  const cordoned = await cluster.abort(currentUserIdentity());
  const lines = cordoned.map((line) => `still cordoned: ${line}`);
  output.result(
    { format: 'node-roll-abort/1', ended: true, cordoned },
    [`ended ${about}`, ...lines].join('\n'),
  );
  return cordoned.length === 0 ? EXIT.done : EXIT.failed;
}
