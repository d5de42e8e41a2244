/** Implements `etcd restore --whole-cluster`: decides whether the command begins, continues or undoes a restore. */
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { contextOfStoreOptions } from '../../connections/store-options.ts';
import { DAY } from '../../domain/durations.ts';
import type {
  ClusterRestoreRequest,
  ClusterRestoreTerminal,
  RestoreCluster,
  RestoreJournal,
} from '../../domain/kubeadm/cluster-restore.ts';
import {
  hasExpired,
  hasQuorum,
  hasReached,
  presentNodes,
  unfinishedNodes,
  withUndo,
  type RestoreRecord,
} from '../../domain/kubeadm/restore-record.ts';
import { restorePlanText, summaryOf, undoPlanText } from '../../domain/kubeadm/restore-text.ts';
import { withLock } from '../../toolchain/lock.ts';
import {
  assertNotAbsent,
  dataOf,
  isShared,
  Progress,
  readJournal,
  readSharedRecord,
  updateSharedRecord,
} from './journal.ts';
import { membersLeftOut } from './members.ts';
import { namesBackup, planAndPrepare } from './plan.ts';
import { assertCanUndo, RestoreRun } from './run.ts';
import { refusal } from './this-node.ts';

type Connect = () => Promise<ZonewrightContext>;

export const restoreCluster: RestoreCluster = (request, terminal) => {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    throw refusal(
      'this command is not running as root on Linux',
      '"sudo" on a control-plane node or a blank machine',
    );
  let context: Promise<ZonewrightContext> | undefined;
  const connect: Connect = () => (context ??= contextOfStoreOptions(request));
  const onWait = (pid: number): never => {
    throw refusal(`process ${pid} is restoring it already`, 'that command to end');
  };
  return withLock('/run/zonewright-restore.lock', () => run(request, connect, terminal), { onWait });
};

async function run(
  request: ClusterRestoreRequest,
  connect: Connect,
  terminal: ClusterRestoreTerminal,
): ReturnType<RestoreCluster> {
  const begun = await findBegunRestore(request, connect);
  if (begun === undefined && request.undo) return cancelOnOtherNodes(request, connect, terminal);
  const isUndo = request.undo === true || begun?.record.undo !== undefined;
  if (begun && isUndo) await assertCanUndo(begun);
  const text = begun && (isUndo ? undoPlanText(begun) : restorePlanText(begun, true, Date.now()));
  if (begun && !(await terminal.approve(summaryOf(begun, isUndo), text ?? ''))) return undefined;
  const journal = begun ?? (await planAndPrepare(request, connect, terminal));
  if (journal === undefined) return undefined;
  const progress = new Progress(journal, connect, { report: terminal.report, signal: terminal.abort });
  await giveUpNodes(progress, request.without ?? [], isUndo);
  const restore = new RestoreRun(progress, terminal);
  // Without --undo, an undo that has begun ends the restore as a failure.
  return request.undo
    ? restore.undoTogether(`${request.actor} has undone it on ${journal.member.name}`)
    : restore.restore(request);
}

/** The restore of this node that the command continues or undoes, with its current record. */
async function findBegunRestore(
  { name, selector, undo }: ClusterRestoreRequest,
  connect: Connect,
): Promise<RestoreJournal | undefined> {
  const stored = readJournal();
  if (stored === undefined) return undefined;
  const { cluster, id } = stored.record;
  const record = isShared(stored.record) ? await readSharedRecord(await connect(), cluster) : stored.record;
  const node = stored.member.name;
  if (record?.id !== id) return undefined;
  assertNotAbsent(record, node);
  const journal = { ...stored, record };
  if (!hasReached(record, node, 'stopping') && (record.undo || hasExpired(record, Date.now()))) {
    dataOf(journal, () => undefined).discardPrepared();
    return undefined;
  }
  if (record.undo && stored.hasEnded && hasReached(record, node, 'undone')) return undefined;
  const isNamed = name === cluster && namesBackup(selector, record);
  const isInterrupted = record.undo !== undefined || journal.servingSince === undefined;
  if (isNamed && (undo || isInterrupted || awaitsCheck(journal))) return journal;
  if (!undo && !isInterrupted) return undefined;
  const command = `zonewright etcd restore ${cluster} ${record.backup} --whole-cluster`;
  throw new ClientError('refused', `This node's last restore is that of ${cluster} from ${record.backup}`, {
    expectation: undo ? `"${command} --undo"` : `"${command}" to finish it first, or the same with --undo`,
  });
}

/** Much later, the same words ask for a new restore. */
const awaitsCheck = ({ hasEnded, record }: RestoreJournal): boolean =>
  !hasEnded && Date.now() < Date.parse(record.startedAt) + DAY;

/** `--without` for members of a restore that has begun. */
async function giveUpNodes(progress: Progress, names: readonly string[], isUndo: boolean): Promise<void> {
  const { record, member } = progress.journal;
  const added = names.filter((name) => ![...record.leftOut, ...record.absent].includes(name));
  if (added.length === 0 || progress.journal.blank) return;
  await membersLeftOut(added, record.members, member.name);
  await progress.update((old) => {
    const changed: RestoreRecord = { ...old, absent: [...new Set([...old.absent, ...added])] };
    if (isUndo || hasQuorum(changed)) return changed;
    throw refusal(
      `${presentNodes(changed).join(' and ')} would have no quorum in the etcd that has been prepared`,
      'the same command with --undo first, and then again without --undo',
    );
  });
}

/** `--undo` on a node that has not begun, for a restore that another node has begun and may never finish. */
async function cancelOnOtherNodes(
  { name, selector, actor }: ClusterRestoreRequest,
  connect: Connect,
  { approve }: ClusterRestoreTerminal,
): ReturnType<RestoreCluster> {
  const record = await readSharedRecord(await connect(), name);
  if (
    !record ||
    !namesBackup(selector, record) ||
    record.undo ||
    unfinishedNodes(record, Date.now()).length === 0
  )
    throw refusal(
      `this node has no restore of ${name} to undo`,
      'a node on which a restore has run, and has kept the previous data',
    );
  const { backup, takenAt } = record;
  const summary = { zone: name, backup, takenAt, members: presentNodes(record), nextSteps: [], warnings: [] };
  const what = `the restore of ${name} from ${backup}, which ${record.actor} began on another node`;
  if (!(await approve(summary, `Cancel ${what}.`))) return undefined;
  await updateSharedRecord(await connect(), name, (now) =>
    now?.id === record.id ? withUndo(now, `${actor} has cancelled it`, Date.now()) : now,
  );
  return { result: { ...summary, state: 'undone', kept: [] }, text: `Cancelled ${what}.` };
}
