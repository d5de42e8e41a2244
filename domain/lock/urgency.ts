/**
 * How an urgent operation preempts the lock holder. The holder gets a signal, and then ends as after an abort, or takes its
 * question's default. If it still has the lock some minutes later, a restore or a repair revokes its lease.
 * `precedence.ts` says which request preempts which holder.
 */
import { MINUTE } from '../durations.ts';
import type { Explanation } from '../explain.ts';
import type { AutomaticRepair } from '../automatic-repair.ts';
import type { LockRequest, OperationLiveness } from './leases.ts';
import { holderKindOf, lockRule, requestKindOf, type ClassifiedRequest } from './precedence.ts';

export const PREEMPTION_REASON = 'urgent work needs the zone lock';

const RESTORE_TYPES: readonly string[] = ['EtcdRestore', 'RestoreObjects'];

export const URGENT_WAITS = {
  /** A restore discards what the holder does to the cluster, so it waits only for a holder that is about to finish. */
  restoreMs: MINUTE,
  othersMs: 10 * MINUTE,
  /** How long a holder gets for its rollback. That cannot finish if it needs the etcd that awaits the restore. */
  rollbackMs: 3 * MINUTE,
};
export type UrgentWaits = typeof URGENT_WAITS;

/** How long a holder gets to let a repair pass. */
export const LET_PASS_MS = MINUTE;

/** A machine boots and joins in less time than this. */
const STUCK_MS = 5 * MINUTE;

/** True for the input of an operation that SpotInterruption starts. */
export const isForSpotInterruption = (input: object): boolean =>
  'interrupted' in input || 'terminatesAt' in input;

interface RepairInput {
  readonly repair?: AutomaticRepair;
  readonly machine?: string;
  readonly restart?: true;
}

/** Decides from an operation's input. The client sets `urgent` for a rollback, and to replace a machine that is down. */
export function urgencyOf(
  type: string,
  input: object,
): Pick<LockRequest, 'urgent' | 'interrupts' | 'repairs'> {
  const { repair, machine = '', restart } = input as RepairInput;
  // A retirement is planned work, and must hold up no repair.
  if (repair?.isRetirement) return {};
  if (repair) {
    const repairs = {
      machine,
      ...(restart && { isRestart: restart }),
      ...(repair.isNeeded && { isNeeded: repair.isNeeded }),
    };
    // The machine that a zone watch sees down may have been stopped by the holder.
    return { urgent: true, interrupts: 'idle', repairs };
  }
  if (isForSpotInterruption(input)) return { urgent: true, interrupts: 'idle' };
  if ('urgent' in input && input.urgent === true) {
    const isRepair = type === 'NodeReplace' && /^(border|director)-/.test(machine);
    return { urgent: true, interrupts: 'any', ...(isRepair && { repairs: { machine, isNeeded: true } }) };
  }
  if (type === 'NodeReplace') return { urgent: true };
  return RESTORE_TYPES.includes(type) ? { urgent: true, interrupts: 'any' } : {};
}

/** @param waitedMs how long the request has waited for this holder */
export function shouldPreempt(
  {
    type,
    state,
    question,
    paused,
    interrupts,
    waits: open = [],
  }: Pick<Explanation, 'type' | 'state' | 'question' | 'paused'> &
    Partial<Pick<Explanation, 'waits'>> &
    Pick<LockRequest, 'interrupts'>,
  request: ClassifiedRequest,
  { waitedMs, nowMs }: { readonly waitedMs: number; readonly nowMs: number },
  waits: UrgentWaits = URGENT_WAITS,
): boolean {
  const { beside, preempts } = lockRule(requestKindOf(request), type);
  if (preempts === 'never' || (beside === 'passes' && waitedMs < LET_PASS_MS)) return false;
  if (preempts === 'after one minute' && waitedMs >= waits.restoreMs) return true;
  if (paused || state === 'undoing') return true;
  // A canary's question is a normal part of a roll. An automatic replacement can wait for it, because a drain needs no lock.
  if (question?.id.startsWith('canary-') && request.interrupts === 'idle') return false;
  if (question) return Date.parse(question.deadline) - nowMs > MINUTE;
  if (preempts === 'if stopped') return false;
  // The holder is urgent too.
  if (interrupts) return state === 'blocked' && waitedMs >= waits.othersMs;
  // A join that waits for a machine does not become `blocked`, however long that takes.
  const stuckMs = request.repairs?.isNeeded ? STUCK_MS : 2 * STUCK_MS;
  const isStuck = open.some(
    ({ since, until, child }) => until && !child && nowMs - Date.parse(since) >= stuckMs,
  );
  if (isStuck && holderKindOf(type) === 'machine change') return true;
  return state === 'blocked' || (preempts !== 'if blocked' && waitedMs >= waits.othersMs);
}

/**
 * A rollback can be stuck on what the urgent operation is there to repair. A restore never loses its lease.
 *
 * @param toldMs how long ago the holder got the preemption signal
 */
export function losesLease(
  holder: Pick<Explanation, 'type' | 'state'>,
  { type, repairs }: Pick<LockRequest, 'type' | 'repairs'>,
  toldMs: number,
  waits: UrgentWaits = URGENT_WAITS,
): boolean {
  if (holder.type === 'EtcdRestore') return false;
  if (type === 'EtcdRestore') return toldMs >= waits.rollbackMs;
  const limitMs = repairs?.isNeeded ? waits.rollbackMs : waits.othersMs;
  return type === 'NodeReplace' && holder.state === 'undoing' && toldMs >= limitMs;
}

/** A holder whose lease a running operation revokes is treated like a terminated holder: its requests may be in flight. */
export function withRevocations(
  lives: ReadonlyMap<string, OperationLiveness>,
  requests: readonly LockRequest[],
): ReadonlyMap<string, OperationLiveness> {
  const isRunning = (operation: string): boolean => lives.get(operation) === 'at work';
  const revoked = requests.flatMap(({ operation, revokes = [] }) => (isRunning(operation) ? revokes : []));
  return new Map([...lives, ...revoked.filter(isRunning).map((operation) => [operation, 'lost'] as const)]);
}
