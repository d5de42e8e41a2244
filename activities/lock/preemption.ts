import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { Explanation } from '../../domain/explain.ts';
import { holdsLock, type LockHolder, type LockRequest, type LockState } from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  passingRepairText,
  type LockReply,
  type PassingRepair,
} from '../../domain/lock/messages.ts';
import { mayPass, mustAgreeToPass } from '../../domain/lock/precedence.ts';
import { scopesConflict } from '../../domain/lock/scope.ts';
import { hasEnded } from '../../domain/operations/states.ts';
import {
  LET_PASS_MS,
  losesLease,
  shouldPreempt,
  URGENT_WAITS,
  type UrgentWaits,
} from '../../domain/lock/urgency.ts';
import { temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';

/** What the attempts of `keeper.ask` remember about a holder. */
interface HolderState {
  readonly since: number;
  readonly toldAt?: number;
  /** The holder's open question or pause at the last preemption signal. Signalling on every attempt would fill its history. */
  readonly toldDuring?: string;
  /** Set once the holder has been asked to let a repair pass. */
  readonly wasAskedToLetPass?: true;
  /** When the holder was first found closed. */
  readonly closedAt?: number;
}

/** What an urgent request tells the lock manager about the holders. */
export type HolderFindings = Record<'revokes' | 'passes', string[]>;

/**
 * Asks the lock holders to let a repair pass, and signals the holders that an urgent request preempts.
 *
 * @param quietMs how long the API requests of a terminated holder may be in flight
 */
export async function passOrPreemptHolders(
  temporal: Client,
  holding: LockState,
  request: LockRequest,
  quietMs: number,
  waits: UrgentWaits = URGENT_WAITS,
): Promise<HolderFindings> {
  const found: HolderFindings = { revokes: [], passes: [] };
  if (request.interrupts === undefined || !request.wait || holdsLock(holding, request)) return found;
  const holders = holding.holders.filter((one) => holdsLock(holding, one) && scopesConflict(one, request));
  if (holders.some(({ workflowId }) => workflowId === request.under)) return found;
  const isByWatch = request.interrupts === 'idle' && request.repairs?.isNeeded;
  const details = lastHeartbeatDetails() as { readonly holders?: Record<string, HolderState> } | undefined;
  const seen: Record<string, HolderState> = {};
  const nowMs: number = temporalNow();
  // A holder that waits for a repair which an earlier holder keeps out could be what that holder waits for.
  let isKeptOut = false;
  for (const holder of holders) {
    const { operation, workflowId, interrupts } = holder;
    const before = (seen[operation] = details?.holders?.[operation] ?? { since: nowMs });
    const handle = temporal.workflow.getHandle(workflowId);
    const send = (message: LockReply): Promise<void> => handle.signal(LOCK_MANAGER_MESSAGES.answer, message);
    try {
      const described = await handle.describe();
      // A holder stays listed after it has closed, and a later repair may have its workflow id by now.
      const { firstRunId } = described.raw.workflowExecutionInfo ?? {};
      if (described.status.name !== 'RUNNING' || (firstRunId && firstRunId !== holder.firstRunId)) {
        const { closedAt = nowMs } = before;
        seen[operation] = { ...before, closedAt };
        if (request.repairs && nowMs - closedAt >= quietMs) found.passes.push(operation);
        continue;
      }
      const status = described.memo?.['explain'] as Explanation | undefined;
      const repair = repairThatPasses(request, holder);
      if (repair && status && letsPass(status, repair, nowMs - before.since)) {
        found.passes.push(operation);
        continue;
      }
      if (repair && !before.wasAskedToLetPass && !isKeptOut) {
        await send({ operation, kind: 'let pass', repair });
        seen[operation] = { ...before, wasAskedToLetPass: true };
      }
      // A watch's repair has a time limit, and is not to blame while an earlier holder keeps another one out.
      if (isKeptOut && holder.isPassing && interrupts === 'idle' && request.interrupts === 'idle') continue;
      isKeptOut ||= !mayPass(request, holder) || mustAgreeToPass(holder);
      const times = { waitedMs: nowMs - before.since, nowMs };
      if (!status || !shouldPreempt({ ...status, interrupts }, request, times, waits)) continue;
      const toldDuring = status.question?.id ?? status.paused?.since ?? '';
      if (toldDuring !== before.toldDuring)
        await send({ operation, kind: 'make way', to: request.workflowId, ...(isByWatch && { isByWatch }) });
      seen[operation] = { toldAt: nowMs, ...seen[operation], toldDuring };
      if (losesLease(status, request, nowMs - (before.toldAt ?? nowMs), waits)) found.revokes.push(operation);
    } catch (error) {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    }
  }
  sendHeartbeat({ ...details, holders: seen });
  return found;
}

/** A holder that has failed changes no machine any more, but its clean-up may wait for the API that the repair brings back. */
const letsPass = ({ state, waits }: Explanation, repair: PassingRepair, waitedMs: number): boolean =>
  waits.some(({ what }) => what === passingRepairText(repair)) ||
  (hasEnded(state) && waitedMs >= LET_PASS_MS);

/** Returns `undefined` if the holder need not wait: a release goes on beside the restart of a machine that it can do without. */
function repairThatPasses(request: LockRequest, holder: LockHolder): PassingRepair | undefined {
  const { repairs, operation, workflowId, firstRunId } = request;
  if (!repairs || !mayPass(request, holder) || !(repairs.isNeeded ?? mustAgreeToPass(holder)))
    return undefined;
  return { ...repairs, operation, workflowId, firstRunId };
}
