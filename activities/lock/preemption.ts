import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { Explanation } from '../../domain/explain.ts';
import { holdsLock, type LockRequest, type LockState } from '../../domain/lock/leases.ts';
import { LOCK_MANAGER_MESSAGES, type LockReply } from '../../domain/lock/messages.ts';
import { scopesConflict } from '../../domain/lock/scope.ts';
import { losesLease, shouldPreempt, URGENT_WAITS, type UrgentWaits } from '../../domain/lock/urgency.ts';
import { temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';

/** What the attempts of `keeper.ask` remember about a holder. */
interface HolderState {
  readonly since: number;
  readonly toldAt?: number;
  /** The holder's open question or pause at the last preemption signal. Signalling on every attempt would fill its history. */
  readonly toldDuring?: string;
}

/** Signals the lock holders that an urgent request preempts. Returns the operations whose lease must be revoked. */
export async function preemptHolders(
  temporal: Client,
  holding: LockState,
  request: LockRequest,
  waits: UrgentWaits = URGENT_WAITS,
): Promise<string[]> {
  if (request.interrupts === undefined || !request.wait || holdsLock(holding, request)) return [];
  const holders = holding.holders.filter((one) => holdsLock(holding, one) && scopesConflict(one, request));
  if (holders.some(({ workflowId }) => workflowId === request.under)) return [];
  const details = lastHeartbeatDetails() as { readonly holders?: Record<string, HolderState> } | undefined;
  const [seen, nowMs]: [Record<string, HolderState>, number] = [{}, temporalNow()];
  const revokes: string[] = [];
  for (const { operation, workflowId, interrupts } of holders) {
    const before = (seen[operation] = details?.holders?.[operation] ?? { since: nowMs });
    const handle = temporal.workflow.getHandle(workflowId);
    try {
      const status = (await handle.describe()).memo?.['explain'] as Explanation | undefined;
      if (
        !status ||
        !shouldPreempt({ ...status, interrupts }, request, { waitedMs: nowMs - before.since, nowMs }, waits)
      )
        continue;
      const toldDuring = status.question?.id ?? status.paused?.since ?? '';
      const message: LockReply = { operation, kind: 'make way', to: request.workflowId };
      if (toldDuring !== before.toldDuring) await handle.signal(LOCK_MANAGER_MESSAGES.answer, message);
      seen[operation] = { toldAt: nowMs, ...before, toldDuring };
      if (losesLease(status, request, nowMs - (before.toldAt ?? nowMs), waits)) revokes.push(operation);
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }
  sendHeartbeat({ ...details, holders: seen });
  return revokes;
}
