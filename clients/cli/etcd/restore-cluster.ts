/** `zonewright etcd restore --whole-cluster`: the terminal's side of the restore of a kubeadm cluster. */
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../../bin/installation.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import { isAttachedClusterName } from '../../../domain/attached-cluster.ts';
import type {
  ClusterRestoreRequest,
  ClusterRestoreTerminal,
  RestoreCluster,
} from '../../../domain/kubeadm/cluster-restore.ts';
import { redactUrls } from '../../../domain/text/url-credentials.ts';
import { currentUserIdentity } from '../../runs/actor.ts';
import { parseStartOptions } from '../../runs/start-options.ts';
import { ask, canAsk, confirm } from '../../terminal/confirm.ts';
import type { Output } from '../../terminal/output.ts';
import type { StartOptions } from '../shared/operation-options.ts';

export type RestoreClusterOptions = StartOptions &
  Partial<Omit<ClusterRestoreRequest, 'name' | 'selector' | 'actor'>>;

export async function restoreWholeCluster(
  output: Output,
  name: string,
  selector: string,
  options: RestoreClusterOptions,
): Promise<ExitCode> {
  if (!isAttachedClusterName(name))
    throw new ClientError('usage', `Cannot use --whole-cluster for "${name}"`, {
      expectation: 'the name of an attached cluster; a zone is restored without that flag',
    });
  parseStartOptions((option) => (option === 'on-failure' ? options.onFailure : undefined));
  // Loaded by path, because `clients/` must not import `workers/`.
  const { restoreCluster } = (await import(
    pathToFileURL(modulePath('workers/cluster-restore/main.ts')).href
  )) as { restoreCluster: RestoreCluster };
  const request = {
    ...options,
    name,
    selector,
    actor: currentUserIdentity(),
    reason: redactUrls(options.reason ?? ''),
  };
  const outcome = await withStopSignals(output, options.wait, (signals) =>
    restoreCluster(request, { ...signals, ...dialogue(output, options) }),
  );
  if (outcome) output.result({ format: 'restored-cluster/1', ...outcome.result }, outcome.text);
  return EXIT.done;
}

const dialogue = (
  output: Output,
  { plan: isPlanOnly, yes }: StartOptions,
): Pick<ClusterRestoreTerminal, 'report' | 'approve' | 'ask'> => ({
  report: (line) => output.progress(line),
  async approve(plan, text) {
    if (isPlanOnly) {
      output.result({ format: 'plan/1', ...plan }, text);
      return false;
    }
    output.progress(text);
    await confirm(output, { question: 'Go ahead?', yes });
    return true;
  },
  ask: (question) => (canAsk(output) ? ask(question).catch(() => false) : Promise.resolve(false)),
});

/** The first signal aborts, and a second ends an undo's wait. A terminal that goes away does neither. */
async function withStopSignals<T>(
  output: Output,
  waitMs: number | undefined,
  body: (signals: Pick<ClusterRestoreTerminal, 'abort' | 'leave'>) => Promise<T>,
): Promise<T> {
  const abort = new AbortController();
  const leave = new AbortController();
  let isTerminalGone = false;
  const noteTerminalGone = (): void => void (isTerminalGone = true);
  const stop = (): void => {
    if (!abort.signal.aborted) output.progress('aborting');
    (abort.signal.aborted ? leave : abort).abort(
      new ClientError('failed', 'The command was aborted before it had changed anything'),
    );
  };
  // A closed pipe is turned into SIGINT too.
  const interrupt = (): void => (isTerminalGone ? undefined : stop());
  const timer = waitMs === undefined ? undefined : setTimeout(stop, waitMs);
  process.on('SIGINT', interrupt).on('SIGTERM', stop).on('SIGHUP', noteTerminalGone);
  process.stderr.on('error', noteTerminalGone);
  try {
    return await body({ abort: abort.signal, leave: leave.signal });
  } finally {
    clearTimeout(timer);
    process.off('SIGINT', interrupt).off('SIGTERM', stop).off('SIGHUP', noteTerminalGone);
  }
}
