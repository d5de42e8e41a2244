/** The interface of `workers/cluster-restore/`, which the CLI loads by path, and the journal that it keeps on the node. */
import { z } from 'zod';
import type { StoreOptions } from '../attached-cluster.ts';
import { nodeSettingsSchema } from './backed-up-cluster.ts';
import { blankMachineSchema } from './blank-machine.ts';
import { restoreRecordSchema } from './restore-record.ts';
import { etcdMemberSchema } from './static-pods.ts';

/** All that the node needs to continue or undo a restore, without the backup. */
export const restoreJournalSchema = z.object({
  format: z.literal(1),
  /** With several members, the bucket has the current record. */
  record: restoreRecordSchema,
  member: etcdMemberSchema,
  dataDir: z.string(),
  /** False if etcd's data was missing before the restore. */
  hadData: z.boolean(),
  blank: blankMachineSchema.optional(),
  /** For this node, if the backup does not know it. */
  nodeSettings: nodeSettingsSchema.optional(),
  /** The backup's control-plane nodes that a blank machine replaces. */
  replacedNodes: z.array(z.string()),
  /** The backup's nodes that are not part of the control plane. */
  workers: z.array(z.string()),
  /** How the nodes have changed since the backup. Absent if the present data cannot be read. */
  changes: z.object({ joined: z.array(z.string()), left: z.array(z.string()) }).optional(),
  warnings: z.array(z.string()),
  /** When the restored control plane was started. Only the last check is left then. */
  servingSince: z.iso.datetime().optional(),
  hasEnded: z.boolean(),
});
export type RestoreJournal = z.output<typeof restoreJournalSchema>;

/** Commands that the user must run, because they belong on another machine or need a decision. */
export interface NextStep {
  /** The nodes on which to run them, as root. */
  readonly nodes: readonly string[];
  readonly why: string;
  readonly commands: readonly string[];
}

export interface ClusterRestoreSummary {
  readonly zone: string;
  readonly backup: string;
  /** When the backup was taken. Later changes are lost. */
  readonly takenAt: string;
  /** The members of the restored etcd. */
  readonly members: readonly string[];
  /** The nodes that have joined and left since the backup. Absent if the cluster's data could not be read. */
  readonly changes?: { readonly joined: readonly string[]; readonly left: readonly string[] };
  readonly nextSteps: readonly NextStep[];
  readonly warnings: readonly string[];
}

export interface RestoredCluster extends ClusterRestoreSummary {
  readonly state: 'restored' | 'undone';
  /** The data directories on this node that are no longer in use. zonewright never deletes them. */
  readonly kept: readonly string[];
}

export interface ClusterRestoreRequest extends StoreOptions {
  readonly name: string;
  readonly selector: string;
  readonly keyFile?: string | undefined;
  readonly without?: readonly string[] | undefined;
  readonly undo?: boolean | undefined;
  readonly onFailure?: string | undefined;
  readonly actor: string;
  readonly reason: string;
}

export interface ClusterRestoreTerminal {
  readonly report: (line: string) => void;
  /** Shows the plan, and returns false if the user has asked for nothing more. */
  readonly approve: (plan: ClusterRestoreSummary, text: string) => Promise<boolean>;
  /** Answers no if there is no terminal. */
  readonly ask: (question: string) => Promise<boolean>;
  /** Aborts the restore. */
  readonly abort: AbortSignal;
  /** Ends an undo's wait for other nodes or the bucket. */
  readonly leave: AbortSignal;
}

/** Returns `undefined` if only the plan was shown. */
export type RestoreCluster = (
  request: ClusterRestoreRequest,
  terminal: ClusterRestoreTerminal,
) => Promise<{ readonly result: RestoredCluster; readonly text: string } | undefined>;
