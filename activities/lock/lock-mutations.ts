import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { NotYet } from '../../domain/errors.ts';
import {
  isAdoptZoneRequest,
  temporalNamespaceOwningZone,
  staleEpochReason,
  takesLockOver,
} from '../../domain/lock/epoch.ts';
import {
  fencingTokenOf,
  isLockHeld,
  holdsLock,
  isServiceLockRevoked,
  nextLockState,
  type LockRequest,
  type LockObservations,
  type LockHolder,
  type LockState,
  type OperationLiveness,
} from '../../domain/lock/leases.ts';
import type { ReconcileLockInput, ReconcileLockResult } from '../../domain/lock/messages.ts';
import { requestsToCheck } from '../../domain/lock/waiting-list.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readLockRecord, writeLockRecord, type StoredLock } from '../cloud/store/locks.ts';
import { asActivity } from '../runtime/failures.ts';
import { staleOperationDetector, getNamespaceId } from './temporal-namespace.ts';
import { getOperationLiveness, markOperationsLostIfWorkAbandoned } from './operation-liveness.ts';
import { findRevived, listLatestTerminated, withTerminations } from './revived-operations.ts';
import { withRevocations } from '../../domain/lock/urgency.ts';

interface Settings {
  readonly bucket: string;
  readonly pollMs: number;
  /** How long after the lock is released an in-flight request can still take effect. */
  readonly quietMs: number;
}

/** How often lock holders are checked, in poll intervals: 20 s by default, backing off on long waits. */
const HOLDER_CHECK_POLLS = 10;
/** How to poll for an operation that has reported it is about to end; its workflow normally closes within a second. */
const ENDING = { everyMs: 100, attempts: 20 };

/** Activities of the zone lock manager. The lock state is kept only in the zone store. */
export const lockManagerMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { bucket, pollMs, quietMs }: Settings,
) => {
  const signalOf = () => Context.current().cancellationSignal;
  const staleCheck = staleOperationDetector({ s3 }, temporal, bucket);
  /** The liveness of the lock holders, and of the requesters that can affect who gets the lock. */
  const currentLiveness = async (
    holding: LockState,
    requests: readonly LockRequest[] = [],
    ending: readonly string[] = [],
  ): Promise<LockObservations['lives']> => {
    const { holders } = holding;
    const lives = new Map<string, OperationLiveness>();
    let batch: LockHolder[] = [...holders, ...requestsToCheck(holding, requests, ending, lives)];
    while (batch.length > 0) {
      const reported = await getOperationLiveness(temporal, batch);
      const found = await staleCheck.withEnded(reported, { holders, closingMs: quietMs }, signalOf());
      for (const [operation, life] of found) lives.set(operation, life);
      batch = requestsToCheck(holding, requests, ending, lives);
    }
    return withRevocations(lives, requests);
  };
  const recordLatestTermination = async (stored: StoredLock): Promise<void> => {
    const { holding } = stored;
    const noted = await withTerminations(temporal, holding, await listLatestTerminated(temporal, holding));
    if (noted !== holding) await writeLockRecord(s3, bucket, noted, stored, signalOf());
  };
  return {
    /**
     * Updates the zone lock until it is stable: releases the leases of closed operations and grants leases to queued
     * ones. If two lock managers race, the conditional write fails for one, which retries. A zone managed by another
     * Temporal namespace is left unchanged, unless a request adopts it.
     */
    'keeper.settle': asActivity(
      'update the zone lock',
      async ({
        zone,
        requests,
        ending,
        quiet,
        last = false,
      }: ReconcileLockInput): Promise<ReconcileLockResult> => {
        const namespace = await getNamespaceId(temporal);
        for (let stored = await readLockRecord(s3, bucket, zone, signalOf()); ;) {
          const { holding } = stored;
          const { holders } = holding;
          const present = requests.filter(
            (one) => holdsLock(holding, one) || !staleEpochReason(holding, one, namespace),
          );
          const takesOver = present.some(takesLockOver);
          if (isForeign(holding, namespace) && !takesOver && !present.some(isAdoptZoneRequest))
            return managedElsewhere(holding, requests);
          const found = await currentLiveness(holding, present, ending);
          awaitEnd(ending, found);
          const over = isLockHeld(holding) ? holders.filter(isServiceLockRevoked) : holders;
          const lives =
            over.length === 0
              ? found
              : await markOperationsLostIfWorkAbandoned(temporal, over, found, quietMs);
          const lost = [...holders, ...present].filter(({ operation }) => found.get(operation) === 'lost');
          const noted = await withTerminations(temporal, holding, lost);
          const updated = nextLockState(noted, present, { lives, quiet, at: new Date().toISOString() });
          if (updated === holding) {
            const unchecked = present.filter(({ operation }) => !lives.has(operation));
            const decided = requests.filter((request) => !unchecked.includes(request));
            const settled = settledOf(holding, decided, lives, quietMs);
            const granted = decided.filter(({ operation }) => settled.admitted.includes(operation));
            const revived = await findRevived(temporal, holding, granted);
            return revived.length > 0 ? { ...settled, revived } : settled;
          }
          const { namespace: _, ...withoutNamespace } = updated;
          const kept = {
            ...updated,
            namespace: takesOver ? namespace : temporalNamespaceOwningZone(holding, updated, namespace),
          };
          const written = last && !isLockHeld(updated) ? withoutNamespace : kept;
          stored = await writeLockRecord(s3, bucket, written, stored, signalOf());
        }
      },
    ),

    /** Waits until an operation that holds the zone lock, or a shared lock, is no longer running. */
    'keeper.watch': asActivity('watch the lock holders', async ({ zone }: { readonly zone: string }) => {
      const stored = await readLockRecord(s3, bucket, zone, signalOf());
      const { holding } = stored;
      const open = { ...holding, holders: holding.holders.filter((one) => !isServiceLockRevoked(one)) };
      const isOurs = !isForeign(holding, await getNamespaceId(temporal));
      if (isOurs) await recordLatestTermination(stored);
      const lives = isOurs ? await currentLiveness(holding) : new Map<string, OperationLiveness>();
      const hasChanged =
        isOurs && open.holders.length > 0 && nextLockState(open, [], { lives, at: '' }) !== open;
      if (!isLockHeld(holding) || hasChanged) return;
      throw new NotYet(
        `"${holding.operation}" holds the lock on zone "${zone}"`,
        HOLDER_CHECK_POLLS * pollMs,
      );
    }),
  };
};

const isForeign = ({ namespace }: LockState, own: string): boolean =>
  namespace !== undefined && namespace !== own;

/** @throws {NotYet} for a limited number of attempts, while an operation that is about to end is still running */
function awaitEnd(ending: readonly string[], lives: LockObservations['lives']): void {
  const open = ending.find((operation) => lives.get(operation) === 'at work');
  if (open === undefined || Context.current().info.attempt > ENDING.attempts) return;
  throw new NotYet(`waiting for operation "${open}" to end and release its lock`, ENDING.everyMs);
}

function settledOf(
  holding: LockState,
  requests: readonly LockRequest[],
  lives: LockObservations['lives'],
  quietMs: number,
): ReconcileLockResult {
  const { holders, since } = holding;
  const [first] = holders;
  const turns = holders.filter(({ turn }) => turn !== undefined);
  const over = holders.find(isServiceLockRevoked)?.over;
  const present = requests.filter(({ operation }) => lives.get(operation) === 'at work');
  return {
    fence: fencingTokenOf(holding),
    ...(first ? { heldBy: { workflowId: first.workflowId, type: first.type, since } } : {}),
    ...(turns.length > 0 ? { turns } : {}),
    holders: holders.length,
    admitted: operationsOf(present.filter((request) => holdsLock(holding, request))),
    gone: operationsOf(requests.filter((request) => !present.includes(request))),
    ...(first && !isLockHeld(holding) ? { quietMs } : {}),
    ...(over !== undefined && isLockHeld(holding) ? { over: { since: over, quietMs } } : {}),
  };
}

/** Builds the lock result for a zone that another Temporal namespace manages: every lock request is dropped. */
const managedElsewhere = (holding: LockState, requests: readonly LockRequest[]): ReconcileLockResult => {
  const { holders, since } = holding;
  const [first] = holders;
  return {
    fence: fencingTokenOf(holding),
    ...(first ? { heldBy: { workflowId: first.workflowId, type: first.type, since } } : {}),
    holders: holders.length,
    admitted: [],
    gone: operationsOf(requests),
  };
};

const operationsOf = (requests: readonly LockRequest[]): string[] =>
  requests.map(({ operation }) => operation);
