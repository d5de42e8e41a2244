/** Builds faults that fail every mutating AWS call, both before and after it takes effect. */
import { isReadOnlyAction } from '../../../sandbox/aws/proxy/call.ts';
import type { LoggedCall } from '../../../sandbox/aws/proxy/call-log.ts';
import type { FaultInput } from '../../../sandbox/aws/proxy/faults.ts';

type Effect = FaultInput['effect'];

/** Ways to fail a call. The caller cannot tell whether the call took effect. */
export const FAILURE_MODES = {
  dropped: {
    before: { kind: 'timeout-before', holdMs: 300 },
    after: { kind: 'timeout-after', holdMs: 300 },
  },
  failed: {
    before: { kind: 'error', code: 'InternalError', status: 500, when: 'before' },
    after: { kind: 'error', code: 'InternalError', status: 500, when: 'after' },
  },
  /** Held for longer than the worker's request timeout. */
  silent: {
    before: { kind: 'timeout-before', holdMs: 8_000 },
    after: { kind: 'timeout-after', holdMs: 8_000 },
  },
} as const satisfies Record<string, { readonly before: Effect; readonly after: Effect }>;

export type FailureMode = keyof typeof FAILURE_MODES;

/** Of three calls of an action, the first fails before it takes effect, the second fails after, and the third succeeds. */
const CYCLE = 3;
/** An activity with many calls makes some progress in each attempt, so more faults would only slow the test down. */
const MAX_CYCLES = 2;

/**
 * Returns faults for every mutating call of an undisturbed run.
 *
 * @param shift how many calls of each action pass before the first that fails
 */
export function faultsOf(calls: readonly LoggedCall[], lost: FailureMode, shift = 0): FaultInput[] {
  const counts = new Map<string, { readonly service: string; readonly action: string; count: number }>();
  for (const { service, action, status } of calls) {
    if (isReadOnlyAction(action) || status >= 400) continue;
    const known = counts.get(`${service} ${action}`) ?? { service, action, count: 0 };
    counts.set(`${service} ${action}`, { ...known, count: known.count + 1 });
  }
  return [...counts.values()].flatMap(({ service, action, count }) =>
    Array.from({ length: Math.min(count, MAX_CYCLES) }, (_, n): FaultInput[] => {
      const nth = shift + 1 + n * CYCLE;
      return [
        { match: { service, action, nth, times: 1 }, effect: FAILURE_MODES[lost].before },
        { match: { service, action, nth: nth + 1, times: 1 }, effect: FAILURE_MODES[lost].after },
      ];
    }).flat(),
  );
}
