/** What the activities of a roll share. They all run in the process that the user has started. */
import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import type { RollPlan, RollSettings } from '../../domain/node-roll/plan.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { retryWithinAttempt } from '../runtime/polling.ts';
import type { UserCommands } from './commands.ts';
import type { RollLease } from './lease.ts';
import type { RecordStore } from './record-store.ts';

export interface RollSession {
  readonly access: KubernetesAccess;
  readonly settings: RollSettings;
  readonly plan: RollPlan;
  readonly lease: RollLease;
  readonly store: RecordStore;
  readonly commands: UserCommands;
  /** The commands that this process has started, by `before` or `run` and the node's name. Each resolves to its failure. */
  readonly runs: Map<string, Promise<string | undefined>>;
}

export const activitySignal = (): AbortSignal => Context.current().cancellationSignal;

/** Polls twice a second, because every late reading makes the roll longer by that time for each node. */
export const pollQuickly = <R>(check: () => Promise<R>, attemptMs = 4_000): Promise<R> =>
  retryWithinAttempt(check, {
    isWaitedFor: (error) => error instanceof NotYet,
    pauseMs: 500,
    attemptMs,
    youngMs: Infinity,
  });
