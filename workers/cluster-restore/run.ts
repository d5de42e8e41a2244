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
} from '../../domain/kubeadm/cluster-restore.ts';
import {
  hasReached,
  presentNodes,
  withState,
  withUndo,
  type RestoreRecord,
} from '../../domain/kubeadm/restore-record.ts';
import { resultText, summaryOf } from '../../domain/kubeadm/restore-text.ts';
import { BlankControlPlane, runKubeadmPhase } from './blank-machine.ts';
import type { DataDirectory } from './etcd-data.ts';
import { dataOf, isShared, LeftBehind, type Progress } from './journal.ts';
import { removeAbsentMembers } from './members.ts';
import { restoreOnNode, UndoBegun, undoOnNode, type RestoreOnNode } from './steps.ts';
import { survivingControlPlane } from './surviving-node.ts';

/** Enough to pull the images and start the pod network on a blank machine. */
const CHECK_MS = 5 * MINUTE;
const POLL_MS = 500;

type Outcome = NonNullable<Awaited<ReturnType<RestoreCluster>>>;

// The Kubernetes client takes a second to load, and the control plane starts meanwhile.
const loadApi = () => import('./api.ts');
const loadCheck = () => import('./check.ts');

export class RestoreRun {
  readonly #progress: Progress;
  readonly #terminal: ClusterRestoreTerminal;
  readonly #data: DataDirectory;
  readonly #steps: RestoreOnNode;

  constructor(progress: Progress, terminal: ClusterRestoreTerminal) {
    const [{ blank, member, record }, { report }] = [progress.journal, terminal];
    this.#progress = progress;
    this.#terminal = terminal;
    this.#data = dataOf(progress.journal, report);
    this.#steps = {
      node: member.name,
      controlPlane: blank
        ? new BlankControlPlane(blank, member, record.id, report)
        : survivingControlPlane(member),
      data: this.#data,
      update: progress.update,
      report,
      pause: () => sleep(POLL_MS),
    };
  }

  async restore({ onFailure }: ClusterRestoreRequest): Promise<Outcome> {
    try {
      await restoreOnNode(this.#steps, this.#terminal.abort);
      this.#progress.save({ hasStarted: true });
      return await this.#check();
    } catch (error) {
      if (error instanceof LeftBehind) throw error;
      const isAborted = this.#terminal.abort.aborted;
      const why = isAborted ? `it was aborted on ${this.#steps.node}` : reasonOf(error);
      const isForced = isAborted || error instanceof UndoBegun;
      if (!isForced && !(await this.#wantsUndo(why, onFailure))) throw this.#kept(why);
      const record = await this.#beginUndo(why);
      if (record.undo === undefined)
        throw this.#kept(`${why}, but the restore had succeeded on another node`);
      throw new ClientError('failed', `The restore did not finish: ${why}\n${(await this.undo(why)).text}`);
    }
  }

  /** A control plane that has not started serves no data, so by default only a failed last check keeps it. */
  async #wantsUndo(why: string, onFailure: string | undefined): Promise<boolean> {
    if (onFailure === 'keep' || onFailure === 'roll-back') return onFailure === 'roll-back';
    if (!this.#progress.journal.hasStarted) return true;
    this.#terminal.report(`The last check has failed: ${why}`);
    return this.#terminal.ask('Bring the previous data back? Otherwise the restored data stays.');
  }

  #kept = (why: string): Error =>
    new ClientError('failed', `The restore did not finish: ${why}. Nothing has been undone`, {
      expectation:
        'the same command to continue and check again, or with --undo to bring the previous data back',
    });

  /** A node whose command has ended would not take part, so only an explicit `--undo` takes back a success. */
  #beginUndo(why: string): Promise<RestoreRecord> {
    this.#progress.signal = this.#terminal.leave;
    return this.#progress
      .update((record) =>
        presentNodes(record).some((node) => record.states[node] === 'checked')
          ? record
          : withUndo(record, why, Date.now()),
      )
      .catch(this.#unlessLeft);
  }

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
    const [{ report, abort }, { journal, update }] = [this.#terminal, this.#progress];
    const [{ waitsUntil }, { checkCluster }] = await Promise.all([loadApi(), loadCheck()]);
    const ended = new AbortController();
    const signal = AbortSignal.any([abort, ended.signal]);
    const watching = this.#watchForUndo(signal).catch((error: unknown) => ended.abort(error));
    try {
      const wait = waitsUntil(Date.now() + CHECK_MS, signal, report);
      const silent = await checkCluster(journal, wait, signal);
      if (journal.blank) await runKubeadmPhase('kubelet-finalize', 'all');
      await removeAbsentMembers(this.#progress.journal);
      const { undo } = await update((record) => withState(record, this.#steps.node, 'checked'));
      if (undo) throw new UndoBegun(undo.why);
      return this.#end(
        'restored',
        silent.length === 0
          ? []
          : [
              `these nodes have not reported since the restore, whatever their status says: ${silent.join(', ')}`,
            ],
      );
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

  async undo(why: string): Promise<Outcome> {
    const { leave, report } = this.#terminal;
    this.#progress.signal = leave;
    this.#progress.save({ hasEnded: false });
    const begun = await this.#progress
      .update((old) => withUndo(old, why, Date.now()))
      .catch(this.#unlessLeft);
    const { undo } = await undoOnNode(this.#steps, leave).catch(this.#unlessLeft);
    const hasRestarted = hasReached(begun, this.#steps.node, 'stopping') && !this.#progress.journal.blank;
    const warnings: string[] = [];
    if (hasRestarted) {
      const { assertApiServerReady, waitsUntil, withApi } = await loadApi();
      const wait = waitsUntil(Date.now() + 2 * MINUTE, leave, report);
      await withApi(leave, (api) => wait('the API server', () => assertApiServerReady(api, leave)))
        .then(() => (undo?.usesCopies ? removeAbsentMembers(this.#progress.journal) : undefined))
        .catch((error: unknown) => warnings.push(`the previous data does not serve: ${reasonOf(error)}`));
    }
    return this.#end('undone', warnings);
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
