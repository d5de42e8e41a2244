/**
 * How far each control-plane node has come in the restore of a whole cluster. The nodes share this record through the
 * bucket, and write a state before they take a step that another node must know of.
 */
import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { etcdMemberSchema } from './static-pods.ts';

export const clusterRestoreKey = (cluster: string): string => `zones/${cluster}/cluster-restore.json`;

/** In the order in which a node passes them. */
const NODE_STATES = [
  /** The restored data is on its disk, beside the data in use. */
  'prepared',
  'stopping',
  /** Its API server and controllers have stopped. Its etcd still runs. */
  'quiet',
  'stopped',
  /** It may run the restored data. */
  'restored',
  'checked',
  /** It has stopped again, for an undo. */
  'withdrawn',
  'undone',
] as const;
export type NodeState = (typeof NODE_STATES)[number];

export const restoreRecordSchema = z.object({
  format: z.literal(1),
  id: z.string().regex(/^[\w-]+$/),
  cluster: z.string(),
  backup: z.string(),
  /** How the user named the backup, such as `latest`. */
  selector: z.string(),
  takenAt: z.iso.datetime(),
  actor: z.string(),
  reason: z.string(),
  startedAt: z.iso.datetime(),
  /** The revision at which the restored etcd starts. */
  revision: z.string().regex(/^\d+$/),
  /** The members of the restored etcd. */
  members: z.array(etcdMemberSchema).min(1),
  /** The members that a user has given up since the start. No node waits for them. */
  absent: z.array(z.string()),
  /** The nodes that were left out from the start. */
  leftOut: z.array(z.string()),
  states: z.record(z.string(), z.enum(NODE_STATES)),
  /** The nodes on which a user has asked to undo a restore that serves. It begins once all have been asked. */
  wantUndo: z.array(z.string()),
  /** Set once a node may run the restored data. */
  hasServed: z.boolean(),
  undo: z
    .object({
      why: z.string(),
      /** The revision at which copies of the previous data start. */
      revision: z.string().regex(/^\d+$/),
      /** The last revision of each node's previous data, if the node could copy that data. */
      copied: z.record(z.string(), z.string()),
      /** Decided once all nodes have withdrawn. */
      usesCopies: z.boolean().optional(),
    })
    .optional(),
});
export type RestoreRecord = z.output<typeof restoreRecordSchema>;

/** How long the first node waits for the command to be run on the others. */
export const GATHER_MS = HOUR;

/** For a revision that is ahead of this machine's clock. */
const BUMP = 1_000_000_000n;

/**
 * Clients remember the last revision that they saw, and ignore older changes. The microseconds since 1970 are beyond
 * every earlier revision, even that of an earlier restore whose data is lost.
 */
export function revisionAfter(known: readonly string[], now: number): string {
  const byClock = BigInt(now) * 1_000n;
  const ahead = known.map(BigInt).filter((one) => one >= byClock);
  return String(ahead.map((one) => one + BUMP).reduce((a, b) => (a > b ? a : b), byClock));
}

export const hasReached = ({ states }: RestoreRecord, node: string, state: NodeState): boolean =>
  NODE_STATES.findIndex((one) => one === states[node]) >= NODE_STATES.indexOf(state);

export const presentNodes = ({ members, absent }: RestoreRecord): string[] =>
  members.map(({ name }) => name).filter((name) => !absent.includes(name));

export const hasQuorum = (record: RestoreRecord): boolean =>
  presentNodes(record).length > record.members.length / 2;

export const nodesBefore = (record: RestoreRecord, state: NodeState): string[] =>
  presentNodes(record).filter((node) => !hasReached(record, node, state));

const hasBegunToStop = (record: RestoreRecord): boolean =>
  Object.keys(record.states).some((node) => hasReached(record, node, 'stopping'));

export const hasExpired = (record: RestoreRecord, now: number): boolean =>
  !hasBegunToStop(record) && now > Date.parse(record.startedAt) + GATHER_MS;

/** The nodes on which the command must still run before another restore can begin. */
export function unfinishedNodes(record: RestoreRecord, now: number): string[] {
  if (record.undo) return nodesBefore(record, 'undone').filter((one) => hasReached(record, one, 'stopping'));
  return hasExpired(record, now) ? [] : nodesBefore(record, 'restored');
}

/** A node never returns to an earlier state, and takes no step forward once an undo has begun. */
export function withState(record: RestoreRecord, node: string, state: NodeState): RestoreRecord {
  const isOfUndo = state === 'withdrawn' || state === 'undone';
  if (hasReached(record, node, state) || (record.undo && !isOfUndo) || record.absent.includes(node))
    return record;
  return {
    ...record,
    states: { ...record.states, [node]: state },
    hasServed: record.hasServed || state === 'restored',
  };
}

export const withUndo = (record: RestoreRecord, why: string, now: number): RestoreRecord =>
  record.undo
    ? record
    : { ...record, undo: { why, revision: revisionAfter([record.revision], now), copied: {} } };

/** @param copied the last revision of the node's previous data, if it has made a copy */
export function withWithdrawn(
  record: RestoreRecord,
  node: string,
  copied: string | undefined,
): RestoreRecord {
  const { undo } = record;
  if (undo === undefined || copied === undefined) return withState(record, node, 'withdrawn');
  const copies = { ...undo, copied: { ...undo.copied, [node]: copied } };
  return withState({ ...record, undo: copies }, node, 'withdrawn');
}

/** Copies form a new etcd, whose members must all begin with the same data. */
export function withCopiesDecided(record: RestoreRecord): RestoreRecord {
  const { undo } = record;
  if (undo === undefined || undo.usesCopies !== undefined) return record;
  const revisions = new Set(presentNodes(record).map((node) => undo.copied[node]));
  const usesCopies = revisions.size === 1 && !revisions.has(undefined) && hasQuorum(record);
  return { ...record, undo: { ...undo, usesCopies } };
}
