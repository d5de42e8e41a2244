/**
 * What a request for the zone lock does about an operation that holds the lock. Every rule for sharing, passing and
 * preempting is in one table, and docs/operate/troubleshooting.md shows that table.
 */

export const HOLDER_KINDS = [
  'release',
  'machine change',
  'other change',
  'etcd restore',
  'zone lifecycle',
] as const;
export type HolderKind = (typeof HOLDER_KINDS)[number];

/** Every type that is not listed is an `other change`. Those must know every machine, as a key rotation must. */
const HOLDER_KIND_BY_TYPE: Readonly<Record<string, HolderKind>> = {
  RollingServiceUpdate: 'release',
  ApplyServices: 'release',
  NodeJoin: 'machine change',
  NodeRemove: 'machine change',
  NodeReplace: 'machine change',
  UpdateZone: 'machine change',
  EtcdRestore: 'etcd restore',
  // There is no working zone to recover while one of these runs.
  CreateZone: 'zone lifecycle',
  DestroyZone: 'zone lifecycle',
  WipeZone: 'zone lifecycle',
  AdoptZone: 'zone lifecycle',
};

export const holderKindOf = (type: string): HolderKind => HOLDER_KIND_BY_TYPE[type] ?? 'other change';

/** Each level includes the levels before it. A holder has `stopped` if it is paused, asks, or rolls back. */
export type Preemption = 'never' | 'if stopped' | 'if blocked' | 'after ten minutes' | 'after one minute';

export interface LockRule {
  /** `shares`: both operations run. `passes`: the request runs while the holder waits, and the holder then continues. */
  readonly beside?: 'shares' | 'passes';
  /** When the holder is aborted. After `passes`, this applies only to a holder that does not let the request pass. */
  readonly preempts: Preemption;
}

const WAITS: LockRule = { preempts: 'never' };
const SHARES: LockRule = { beside: 'shares', preempts: 'never' };
const PASSES: LockRule = { beside: 'passes', preempts: 'never' };
const PASSES_OR_PREEMPTS: LockRule = { beside: 'passes', preempts: 'if blocked' };
const IF_STOPPED: LockRule = { preempts: 'if stopped' };
const IF_BLOCKED: LockRule = { preempts: 'if blocked' };
const TEN_MINUTES: LockRule = { preempts: 'after ten minutes' };
const PASSES_OR_TEN: LockRule = { beside: 'passes', preempts: 'after ten minutes' };
const ONE_MINUTE: LockRule = { preempts: 'after one minute' };

/**
 * The columns are `HOLDER_KINDS`. The first three rows are commands of users, and the next five are the work of the watches.
 * A machine is _needed_ if no other machine of its role can do its work.
 */
// prettier-ignore
export const LOCK_RULES = {
  //                            release      machine change      other change        etcd restore        zone lifecycle
  'etcd restore':              [ONE_MINUTE,  ONE_MINUTE,         ONE_MINUTE,         ONE_MINUTE,         WAITS],
  'urgent command':            [TEN_MINUTES, TEN_MINUTES,        TEN_MINUTES,        TEN_MINUTES,        WAITS],
  'dead border or director':   [PASSES,      PASSES_OR_TEN,      TEN_MINUTES,        TEN_MINUTES,        WAITS],
  'restart':                   [PASSES,      PASSES_OR_PREEMPTS, PASSES_OR_PREEMPTS, PASSES_OR_PREEMPTS, WAITS],
  'needed border or director': [PASSES,      PASSES_OR_PREEMPTS, IF_BLOCKED,         IF_BLOCKED,         WAITS],
  // The holder may have planned a join under the name that the new node would take.
  'needed worker node':        [PASSES,      IF_BLOCKED,         IF_BLOCKED,         IF_BLOCKED,         WAITS],
  'other repair':              [IF_BLOCKED,  IF_BLOCKED,         IF_BLOCKED,         IF_BLOCKED,         WAITS],
  // A release may be waiting for a node that is joining. The removal of a reclaimed node gives it nothing.
  'spot removal':              [IF_STOPPED,  IF_BLOCKED,         IF_BLOCKED,         IF_BLOCKED,         WAITS],
  'scale-up':                  [SHARES,      SHARES,             WAITS,              WAITS,              WAITS],
  'join of worker nodes':      [SHARES,      WAITS,              WAITS,              WAITS,              WAITS],
  'routine':                   [WAITS,       WAITS,              WAITS,              WAITS,              WAITS],
} as const satisfies Record<string, readonly [LockRule, LockRule, LockRule, LockRule, LockRule]>;
export type RequestKind = keyof typeof LOCK_RULES;

/** The fields of a `LockRequest` that decide its row of the table. */
export interface ClassifiedRequest {
  readonly type: string;
  readonly interrupts?: 'idle' | 'any' | undefined;
  readonly repairs?:
    | {
        readonly machine: string;
        readonly isRestart?: true | undefined;
        readonly isNeeded?: true | undefined;
      }
    | undefined;
  readonly isScaleUp?: true | undefined;
  readonly part?: unknown;
}

export function requestKindOf({
  type,
  interrupts,
  repairs,
  isScaleUp,
  part,
}: ClassifiedRequest): RequestKind {
  if (repairs && interrupts === 'any') return 'dead border or director';
  if (repairs?.isRestart) return 'restart';
  if (repairs?.isNeeded)
    return repairs.machine.startsWith('worker-') ? 'needed worker node' : 'needed border or director';
  if (interrupts === 'any') return type === 'EtcdRestore' ? 'etcd restore' : 'urgent command';
  if (interrupts === 'idle') return type === 'NodeRemove' ? 'spot removal' : 'other repair';
  if (isScaleUp) return 'scale-up';
  return part === 'joins' ? 'join of worker nodes' : 'routine';
}

export const lockRule = (request: RequestKind, holderType: string): LockRule =>
  LOCK_RULES[request][HOLDER_KINDS.indexOf(holderKindOf(holderType))]!;

export const mayPass = (request: ClassifiedRequest, holder: { readonly type: string }): boolean =>
  lockRule(requestKindOf(request), holder.type).beside === 'passes';

/** A release changes no machine. Any other holder first says that it is not working on the machine itself. */
export const mustAgreeToPass = ({ type }: { readonly type: string }): boolean =>
  holderKindOf(type) !== 'release';
