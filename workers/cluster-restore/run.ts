/** Carries out a prepared restore on this node, and decides what follows a failure or an abort. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../connections/errors.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type {
  ClusterRestoreRequest,
  ClusterRestoreTerminal,
  RestoreCluster,
  RestoredCluster,
  RestoreJournal,
} from '../../domain/kubeadm/cluster-restore.ts';
import { hasReached, withState, withUndo, type RestoreRecord } from '../../domain/kubeadm/restore-record.ts';
import { resultText, summaryOf } from '../../domain/kubeadm/restore-text.ts';
import { BlankControlPlane, runKubeadmPhase } from './blank-machine.ts';
import type { DataDirectory } from './etcd-data.ts';
import { dataOf, isShared, LeftBehind, type Progress } from './journal.ts';
import { assertNoNewMember, removeAbsentMembers } from './members.ts';
import { agreeToUndo, restoreOnNode, UndoBegun, undoOnNode, type RestoreOnNode } from './steps.ts';
import { survivingControlPlane } from './surviving-node.ts';

/** Enough to pull the images and start the pod network on a blank machine. */
const CHECK_MS = 5 * MINUTE;
const POLL_MS = 500;

type Outcome = NonNullable<Awaited<ReturnType<RestoreCluster>>>;

// The Kubernetes client takes a second to load, and the control plane starts meanwhile.
const loadApi = () => import('./api.ts');
const loadCheck = () => import('./check.ts');

/** @throws {ClientError} if an undo would leave the cluster worse off than the restored data does */
export async function assertCanUndo(journal: RestoreJournal): Promise<void> {
  const { record, blank, hadData } = journal;
  if (record.undo) return;
  const data = dataOf(journal, () => undefined);
  // A node that had no data does not keep the other nodes from returning to theirs.
  const needsOwnData = !blank && (hadData || !isShared(record));
  if (needsOwnData && data.isRestoredInPlace() && !data.kept('previous'))
    throw new ClientError('refused', `Cannot undo the restore: "${data.folder}/previous" has no data`, {
      expectation: 'a new restore, or the same command again to finish this one',
    });
  await assertNoNewMember(journal);
}

export class RestoreRun {
  readonly #progress: Progress;
  readonly #terminal: ClusterRestoreTerminal;
  readonly #data: DataDirectory;
  readonly #steps: RestoreOnNode;

  constructor(progress: Progress, terminal: ClusterRestoreTerminal) {
    const { blank, member, record } = progress.journal;
    const { report } = terminal;
    this.#progress = progress;
    this.#terminal = terminal;
    this.#data = dataOf(progress.journal, report);
    this.#steps = {
      node: member.name,
      controlPlane: blank
        ? new BlankControlPlane(blank, member, record.id, report)
        : survivingControlPlane(member, () => this.#data.hasDataInUse()),
      data: this.#data,
      update: progress.update,
      report,
      pause: () => sleep(POLL_MS),
    };
  }

  async restore({ onFailure }: ClusterRestoreRequest): Promise<Outcome> {
    try {
      await restoreOnNode(this.#steps, this.#terminal.abort);
      const { servingSince = new Date().toISOString() } = this.#progress.journal;
      this.#progress.save({ servingSince });
      return await this.#check();
    } catch (error) {
      if (error instanceof LeftBehind) throw error;
      const isAborted = this.#terminal.abort.aborted;
      const why = isAborted ? `it was aborted on ${this.#steps.node}` : reasonOf(error);
      const { text } = await (error instanceof UndoBegun
        ? this.#undo(why)
        : isAborted
          ? this.#abort(why)
          : this.#afterFailure(why, onFailure));
      throw new ClientError('failed', `The restore did not finish: ${why}\n${text}`);
    }
  }

  /** Only `--undo` takes back a restore that has served for long, or has succeeded on a node whose command has ended. */
  async #abort(why: string): Promise<Outcome> {
    const { servingSince } = this.#progress.journal;
    if (servingSince && Date.now() > Date.parse(servingSince) + CHECK_MS) throw this.#kept(why);
    await assertCanUndo(this.#progress.journal);
    this.#progress.signal = this.#terminal.leave;
    const hasSucceeded = ({ states }: RestoreRecord): boolean => Object.values(states).includes('checked');
    const { undo } = await this.#progress
      .update((record) => (hasSucceeded(record) ? record : withUndo(record, why, Date.now())))
      .catch(this.#unlessLeft);
    if (undo === undefined) throw this.#kept(`${why}, but it had succeeded on another node`);
    return this.#undo(why);
  }

  async #afterFailure(why: string, onFailure: string | undefined): Promise<Outcome> {
    if (!(await this.#wantsUndo(why, onFailure))) throw this.#kept(why);
    this.#terminal.report(`undoing the restore: ${why}`);
    if (this.#progress.journal.servingSince === undefined) return this.#abort(why);
    await assertCanUndo(this.#progress.journal);
    return this.undoTogether(why);
  }

  /** The commands on the other nodes may have ended, so nothing stops until they run again. */
  async undoTogether(why: string): Promise<Outcome> {
    this.#progress.signal = this.#terminal.abort;
    await agreeToUndo(this.#steps, this.#terminal.abort);
    return this.#undo(why);
  }

  /** A control plane that has not started serves no data, so by default only a failed last check keeps it. */
  async #wantsUndo(why: string, onFailure: string | undefined): Promise<boolean> {
    if (onFailure === 'keep' || onFailure === 'roll-back') return onFailure === 'roll-back';
    if (this.#progress.journal.servingSince === undefined) return true;
    this.#terminal.report(`The last check has failed: ${why}`);
    return this.#terminal.ask('Bring the previous data back? Otherwise the restored data stays.');
  }

  #kept = (why: string): Error =>
    new ClientError('failed', `The restore did not finish: ${why}. Nothing has been undone`, {
      expectation:
        'the same command to continue and check again, or with --undo to bring the previous data back',
    });

  #unlessLeft = (error: unknown): never => {
    if (!this.#terminal.leave.aborted) throw error;
    throw new ClientError(
      'failed',
      'The undo is unfinished, and the control plane of this node may be stopped',
      {
        expectation:
          'the same command with --undo, on every control-plane node; add --without for a node that is dead',
      },
    );
  };

  async #check(): Promise<Outcome> {
    const { report, abort } = this.#terminal;
    const { journal, update } = this.#progress;
    const { checkCluster } = await loadCheck();
    const ended = new AbortController();
    const signal = AbortSignal.any([abort, ended.signal]);
    const watching = this.#watchForUndo(signal).catch((error: unknown) => ended.abort(error));
    try {
      const warnings = await checkCluster(journal, Date.now() + CHECK_MS, signal, report);
      if (journal.blank) await runKubeadmPhase('kubelet-finalize', 'all');
      await removeAbsentMembers(this.#progress.journal);
      const { undo } = await update((record) => withState(record, this.#steps.node, 'checked'));
      if (undo) throw new UndoBegun(undo.why);
      return this.#end('restored', warnings);
    } catch (error) {
      throw ended.signal.aborted ? ended.signal.reason : error;
    } finally {
      ended.abort();
      await watching;
    }
  }

  /** Rejects once another node has begun an undo. */
  async #watchForUndo(signal: AbortSignal): Promise<void> {
    while (isShared(this.#progress.journal.record)) {
      if (!(await sleep(4 * POLL_MS, true, { signal }).catch(() => false))) return;
      const { undo } = await this.#progress.update((record) => record);
      if (undo) throw new UndoBegun(undo.why);
    }
  }

  async #undo(why: string): Promise<Outcome> {
    const { leave, report } = this.#terminal;
    this.#progress.signal = leave;
    this.#progress.save({ hasEnded: false });
    const begun = await this.#progress
      .update((old) => withUndo(old, why, Date.now()))
      .catch(this.#unlessLeft);
    const { undo } = await undoOnNode(this.#steps, leave).catch(this.#unlessLeft);
    const hasRestarted = hasReached(begun, this.#steps.node, 'stopping') && !this.#progress.journal.blank;
    let problem: string | undefined;
    if (hasRestarted && !this.#data.hasDataInUse())
      problem = 'this node had none, so its control plane stays stopped until the next restore';
    else if (hasRestarted) {
      const { assertApiServerReady, waitsUntil, withApi } = await loadApi();
      const wait = waitsUntil(Date.now() + 2 * MINUTE, leave, report);
      await withApi(leave, (api) => wait('the API server', () => assertApiServerReady(api, leave)))
        .then(() => (undo?.usesCopies ? removeAbsentMembers(this.#progress.journal) : undefined))
        .catch((error: unknown) => (problem = reasonOf(error)));
    }
    const outcome = this.#end('undone', []);
    if (problem === undefined) return outcome;
    throw new ClientError(
      'failed',
      `The previous data is back, but does not serve: ${problem}\n${outcome.text}`,
    );
  }

  #end(state: RestoredCluster['state'], warnings: readonly string[]): Outcome {
    this.#progress.save({ hasEnded: true });
    const { journal } = this.#progress;
    const summary = summaryOf(journal, state === 'undone');
    const kept = (['previous', 'undone'] as const).flatMap((version) => this.#data.kept(version) ?? []);
    if (state === 'undone') this.#data.tidy();
    const result = { ...summary, warnings: [...summary.warnings, ...warnings], state, kept };
    return { result, text: resultText(result, journal, Date.now()) };
  }
}
