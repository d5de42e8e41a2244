import { operations, type OperationType } from '../../../domain/operations.ts';
import type { OperationRequest, ResultOf } from '../../requests/request.ts';
import type { Sources } from '../../requests/sources.ts';
import type { Asker } from '../../requests/start-options.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { Outcome } from '../../terminal/conclude.ts';
import type { Output } from '../../terminal/output.ts';
import type { StartOptions } from './operation-options.ts';

/** Who wants something done, how, and what they do it with. */
export interface Wish {
  readonly output: Output;
  readonly sources: Sources;
  readonly asker: Asker;
  readonly options: StartOptions;
}

/** Where the operation itself asks, nobody is asked here. */
export async function approve(
  { output, options, asker }: Wish,
  requests: readonly OperationRequest[],
): Promise<void> {
  for (const { takesAway } of requests) if (takesAway !== undefined) output.progress(takesAway);
  const needing = requests.filter(({ type }) => operations[type].approval);
  if (needing.length === 0) return;
  const plans = needing.map(({ plan }) => plan).join('\n\n');
  if (output.presenter === undefined) output.progress(plans);
  else output.presenter.plan(plans);
  if ('approvedPlan' in asker) {
    for (const { id } of needing) output.progress(`"zonewright op approve ${id}" lets it go on`);
    return;
  }
  await confirm(output, { question: needing.map(({ question }) => question).join(' '), yes: options.yes });
}

/** Starts what was approved and follows it. */
export async function carryOut<T extends OperationType>(
  wish: Wish,
  request: OperationRequest<T>,
): Promise<Outcome<ResultOf<T>>> {
  const { output, sources, asker, options } = wish;
  if (request.needs !== undefined) {
    const { bake, then } = request.needs;
    // What comes next needs the image: it is detached once it has begun itself.
    const baked = await carryOut({ ...wish, options: { ...options, detach: false } }, bake);
    if (baked.state !== 'done') return baked;
    const next = then(baked.result);
    await approve(wish, [next]);
    return carryOut(wish, next);
  }
  const client = await sources.temporal();
  const { follow } = await import('../../terminal/follow.ts');
  const session = { client, context: sources.context };
  const handle = await request.start(client, asker);
  if (options.log !== true || request.log === undefined)
    return follow(session, handle, options, output.presenter);
  const ended = new AbortController();
  const logging = request.log(ended.signal).catch((error: unknown) => {
    sources.progress(`The log cannot be followed: ${String(error)}`);
  });
  try {
    return await follow(session, handle, { ...options, plain: true });
  } finally {
    ended.abort();
    await logging;
  }
}
