/** How a command that starts an operation on an attached cluster differs if `serve` is not running. */
import { randomUUID } from 'node:crypto';
import { readAttachment } from '../../../connections/attachments.ts';
import { assertPingUrlsValid } from '../../../connections/backup-ping.ts';
import { assertEtcdUsable } from '../../../connections/backups/etcd-check.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { ClientError, type ExitCode } from '../../../connections/errors.ts';
import { etcdOfAllMembers } from '../../../domain/attached-cluster.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { operations, type OperationType, type OperationResult } from '../../../domain/operations.ts';
import type { OperationRequest } from '../../../planning/request.ts';
import type { RequestDependencies } from '../../../planning/sources.ts';
import { startRequest } from '../../library/start-request.ts';
import { subscribesTo } from '../../notify/outbox.ts';
import { sendNotification } from '../../notify/send.ts';
import { readNotificationReceivers } from '../../notify/settings.ts';
import { OneShot } from '../../serve/one-shot.ts';
import { reportOutcome, type FollowOutcome } from '../../terminal/conclude.ts';
import { followOperation } from './follow.ts';
import { approvePlans, type CliInvocation } from './run-operation.ts';

interface OneShotCommand extends CliInvocation {
  readonly cluster: string;
  readonly isBackup: boolean;
}

/** @param plan returns the request to start, or the exit code if there is nothing to start */
export async function performOneShot(
  command: OneShotCommand,
  plan: (sources: RequestDependencies) => Promise<OperationRequest | ExitCode>,
): Promise<ExitCode> {
  const { output, options, cluster } = command;
  const { context, tool, progress } = command.sources;
  refuseWhatNeedsServe(command);
  assertPingUrlsValid();
  const notify = await createNotifier(command);
  const oneShot = new OneShot(context, cluster, progress);
  const sources = { context, tool, progress, temporal: async () => (await oneShot.session()).client };
  try {
    const request = await Promise.race([plan(sources), oneShot.failed]);
    if (typeof request === 'number') return request;
    await approvePlans(command, [request]);
    if (command.isBackup) await assertEtcdAnswers(context, cluster);
    const outcome = await runToCompletion(oneShot, command, request);
    const { problems = [] } =
      outcome.state === 'done' ? (outcome.result as OperationResult<'EtcdBackupRestore'>) : {};
    if (outcome.state === 'failed')
      await notify(`The backup of ${cluster} has failed: ${outcome.error.message}`);
    for (const { text } of problems) await notify(text);
    return reportOutcome(output, outcome, options, (result) => request.done(result));
  } catch (error) {
    await notify(`The backup of ${cluster} has failed: ${reasonOf(error)}`);
    throw error;
  } finally {
    await oneShot.stop();
  }
}

function refuseWhatNeedsServe({ options, asker, cluster, sources }: OneShotCommand): void {
  if (options.plan === true) return;
  const given = {
    '--every': options.every,
    '--cron': options.cron,
    '--detach': options.detach,
    '--ask': 'approvedPlan' in asker || undefined,
  };
  const [flag] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
  if (flag === undefined && sources.context.approvals === undefined) return;
  const cronJob =
    flag === '--every' || flag === '--cron'
      ? `, or the CronJob that "zonewright etcd attach ${cluster} --cron-job" prints`
      : '';
  throw new ClientError(
    'usage',
    `Cannot use ${flag ?? 'an approval policy'} for "${cluster}": nothing would be left running`,
    {
      expectation: `"zonewright serve" running on this machine${cronJob}`,
    },
  );
}

/** Fails early if etcd is unreachable, because the workflow would wait for hours. */
async function assertEtcdAnswers(context: ZonewrightContext, cluster: string): Promise<void> {
  const attachment = readAttachment(context.name, cluster);
  if (attachment !== undefined) await assertEtcdUsable(etcdOfAllMembers(attachment));
}

/**
 * Each question takes its default, because no user can answer. Ctrl-C, SIGTERM and the end of `--wait` abort the operation,
 * because it cannot outlive this process.
 */
async function runToCompletion(
  oneShot: OneShot,
  command: OneShotCommand,
  request: OperationRequest,
): Promise<FollowOutcome<OperationResult<OperationType>>> {
  const { output, options, asker, isBackup } = command;
  const session = await Promise.race([oneShot.session(), oneShot.failed]);
  const input = { ...request.input, ...(isBackup && { oneShot: true }) };
  const requester = { onFailure: operations[request.type].onFailure, ...asker, questionDeadlineMs: 1 };
  const operation = await startRequest<OperationResult<OperationType>>(
    session,
    { ...request, input },
    requester,
  );
  const follow = (wait?: number) =>
    followOperation(operation, { wait, givenUp: oneShot.failed }, output.presenter);
  // Kubernetes and systemd stop a command with SIGTERM.
  const interrupt = (): boolean => process.emit('SIGINT', 'SIGINT');
  process.once('SIGTERM', interrupt);
  let outcome = await follow(options.wait).finally(() => process.off('SIGTERM', interrupt));
  if (outcome.state === 'running') {
    output.progress('aborting, because the operation cannot outlive this command');
    // The operation may have just ended.
    await operation.abort({ actor: asker.actor, reason: 'its command was stopped' }).catch(() => undefined);
    outcome = await follow();
  }
  if (outcome.state === 'running')
    throw new ClientError('failed', `Stopped before "${operation.id}" had cleaned up; run the command again`);
  if (operations[request.type].conflicts !== 'nothing') await oneShot.waitForLockRelease();
  return outcome;
}

/** Returns a function that sends a `failed` notification about a backup to the receivers in `ZONEWRIGHT_NOTIFY`. */
async function createNotifier({
  sources,
  cluster,
  isBackup,
  options,
}: OneShotCommand): Promise<(text: string) => Promise<void>> {
  const file = process.env['ZONEWRIGHT_NOTIFY'];
  const receivers = file && isBackup && options.plan !== true ? await readNotificationReceivers(file) : [];
  return async (text) => {
    const about = {
      event: 'failed',
      about: 'backups',
      zone: cluster,
      environment: sources.context.environment.name,
    } as const;
    const notification = { id: randomUUID(), at: new Date().toISOString(), ...about, text };
    for (const receiver of receivers.filter((one) => subscribesTo(one, notification)))
      await sendNotification(receiver, notification).catch((error: unknown) =>
        sources.progress(`cannot notify "${receiver.name}": ${reasonOf(error)}`),
      );
  };
}
