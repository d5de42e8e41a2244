/** The interface of `workers/node-roll/main.ts`, which `node roll` loads by path. */
import type { Client } from '@temporalio/client';
import type { ClusterIdentity, RollPlan, RollSettings } from '../domain/node-roll/plan.ts';
import type { ZonewrightContext } from './contexts.ts';

/** A control plane's Temporal, or a temporary one that has no workers yet. */
export type RollTemporal =
  { readonly context: ZonewrightContext } | { readonly address: string; readonly client: Client };

export interface RollWorkers {
  /** Rejects if a worker fails, and never resolves. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
}

/** A roll whose Lease this process holds. */
export interface HeldRoll {
  /** Rejects if another process takes the roll over. */
  readonly lost: Promise<never>;
  startWorkers(temporal: Promise<RollTemporal>): Promise<RollWorkers>;
  /** Waits for the user's commands, and records how the actions have ended. */
  waitForCommands(): Promise<void>;
  /** Releases the Lease. The record stays if there is something to continue. */
  close(isDone: boolean): Promise<void>;
}

export interface RolledCluster {
  readonly identity: ClusterIdentity;
  plan(settings: RollSettings): Promise<RollPlan>;
  /** Takes the Lease, and writes the record of a new roll. */
  hold(settings: RollSettings, plan: RollPlan, actor: string): Promise<HeldRoll>;
  /** Describes the unfinished roll, if there is one. */
  findUnfinished(): Promise<RollPlan['continues']>;
  /** Ends the unfinished roll. Returns the nodes that stay cordoned, each with the reason. */
  abort(actor: string): Promise<string[]>;
  close(): Promise<void>;
}

export type OpenRolledCluster = (
  kubeconfig: { readonly file?: string | undefined; readonly context?: string | undefined },
  report: (line: string) => void,
) => Promise<RolledCluster>;
