import { operations, type OperationType, type OperationResult } from '../../../domain/operations.ts';
import type { OperationRequest } from '../../../planning/request.ts';
import type { RequestDependencies } from '../../../planning/sources.ts';
import type { Requester } from '../../runs/start-options.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { FollowOutcome } from '../../terminal/conclude.ts';
import type { Output } from '../../terminal/output.ts';
import type { StartOptions } from './operation-options.ts';

/** Everything that one CLI invocation needs to start an operation. */
export interface CliInvocation {
  readonly output: Output;
  readonly sources: RequestDependencies;
  readonly asker: Requester;
  readonly options: StartOptions;
}

/** Prints the plans and prompts for approval. With `--ask` it does not prompt: the workflow waits for `op approve`. */
export async function approvePlans(
  { output, options, asker }: CliInvocation,
  requests: readonly OperationRequest[],
): Promise<void> {
  for (const { takesAway } of requests) if (takesAway !== undefined) output.progress(takesAway);
  const needing = requests.filter(({ type }) => operations[type].approval);
  if (needing.length === 0) return;
  const plans = needing.map(({ plan }) => plan).join('\n\n');
  if (output.presenter === undefined) output.progress(plans);
  else output.presenter.plan(plans);
  if ('approvedPlan' in asker) {
    for (const { id } of needing) output.progress(`Approve the plan with "zonewright op approve ${id}"`);
    return;
  }
  await confirm(output, { question: needing.map(({ question }) => question).join(' '), yes: options.yes });
}

/** Starts an approved operation and follows it. Bakes its image first if necessary. */
export async function startAndFollowOperation<T extends OperationType>(
  invocation: CliInvocation,
  request: OperationRequest<T>,
): Promise<FollowOutcome<OperationResult<T>>> {
  const { output, sources, asker, options } = invocation;
  if (request.needs !== undefined) {
    const { bake, then } = request.needs;
    // `--detach` and `--ask` apply only after the bake: the next operation needs the image, and a bake needs no approval.
    const { approvedPlan: _ask, ...bakeAsker } = asker;
    const baked = await startAndFollowOperation(
      { ...invocation, asker: bakeAsker, options: { ...options, detach: false } },
      bake,
    );
    if (baked.state !== 'done') return baked;
    const next = await then(baked.result);
    await approvePlans(invocation, [next]);
    return startAndFollowOperation(invocation, next);
  }
  const session = { client: await sources.temporal(), context: sources.context };
  const { startRequest } = await import('../../library/start-request.ts');
  const { followOperation } = await import('./follow.ts');
  const operation = await startRequest<OperationResult<T>>(
    session,
    request,
    asker,
    undefined,
    sources.progress,
  );
  if (options.log !== true) return followOperation(operation, options, output.presenter);
  const ended = new AbortController();
  const logging = followLogs(sources, request, ended.signal).catch((error: unknown) => {
    sources.progress(`Cannot follow the log: ${String(error)}`);
  });
  try {
    return await followOperation(operation, { ...options, plain: true });
  } finally {
    ended.abort();
    await logging;
  }
}

/** Prints the operation's own logs if it has any, and otherwise the boot logs of the machines that it launches. */
async function followLogs(
  { context, progress }: RequestDependencies,
  request: Pick<OperationRequest, 'log'> & { readonly input: object },
  ended: AbortSignal,
): Promise<void> {
  if (request.log !== undefined) return request.log(ended);
  if (!('zone' in request.input)) return;
  const { followNewMachines } = await import('../../access/follow-boots.ts');
  return followNewMachines(context, String(request.input.zone), progress, ended);
}
