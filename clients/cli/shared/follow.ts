/** Follows an operation until it ends, `--wait` expires or the user presses Ctrl-C. Never aborts the operation. */
import { temporalUiLink } from '../../../connections/contexts.ts';
import { printable } from '../../../domain/text/printable.ts';
import type { OperationRun } from '../../library/follow.ts';
import type { OperationHandle } from '../../library/operation-handle.ts';
import { setLongTimeout } from '../../long-timeout.ts';
import type { FollowOptions, FollowOutcome } from '../../terminal/conclude.ts';
import type { OperationPresenter, ProgressScreen } from '../../terminal/presenter.ts';
import { openProgressScreen } from '../../terminal/screen.ts';

/** Follows the operation, and prints its Temporal UI link and its steps on stderr. */
export async function followOperation<R>(
  operation: OperationHandle<R>,
  options: FollowOptions & {
    /** Stops following when it rejects, and its error is thrown. */ readonly givenUp?: Promise<never>;
  } = {},
  presenter?: OperationPresenter,
): Promise<FollowOutcome<R>> {
  if (options.detach === true) return { operation: operation.id, state: 'running' };
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  let screen: ProgressScreen | undefined;
  let cancelTimer: (() => void) | undefined;
  const onRun = ({ workflowId: id, runId, type }: OperationRun): void => {
    const ownScreen = presenter?.follow({ id, type });
    const link = temporalUiLink(operation.session.context, { id, runId }) ?? '';
    if (ownScreen === undefined) process.stderr.write(`${`${printable(id)}  ${link}`.trimEnd()}\n`);
    process.once('SIGINT', interrupt);
    if (options.wait !== undefined) cancelTimer = setLongTimeout(interrupt, options.wait);
    screen = ownScreen ?? openProgressScreen(options.plain);
  };
  try {
    const following = operation.follow({
      signal: stop.signal,
      onRun,
      onState: (state) => screen?.show(state),
    });
    return await Promise.race([following, ...(options.givenUp ? [options.givenUp] : [])]);
  } finally {
    stop.abort();
    cancelTimer?.();
    process.off('SIGINT', interrupt);
    screen?.end();
  }
}
