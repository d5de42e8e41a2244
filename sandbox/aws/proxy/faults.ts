/** Faults that tests can inject: which calls each one matches, and what it does to them. */
import { z } from 'zod';
import { matchesPattern } from './call.ts';
import { TokenBuckets } from './token-buckets.ts';

const effectSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('error'),
    code: z.string(),
    message: z.string().optional(),
    status: z.number().int().min(400).max(599).default(400),
    /** With `after`, the call takes effect but the client receives the error. */
    when: z.enum(['before', 'after']).default('before'),
  }),
  /** Throttles every call or, with `budget`, the calls that exceed a token bucket per action. */
  z.strictObject({
    kind: z.literal('throttle'),
    budget: z.strictObject({ capacity: z.number().positive(), perSecond: z.number().positive() }).optional(),
  }),
  z.strictObject({ kind: z.literal('latency'), ms: z.number().nonnegative() }),
  /** The call has no effect. The connection is held open, then dropped. */
  z.strictObject({ kind: z.literal('timeout-before'), holdMs: z.number().nonnegative().default(120_000) }),
  /** The call takes effect, but no response is sent. */
  z.strictObject({ kind: z.literal('timeout-after'), holdMs: z.number().nonnegative().default(120_000) }),
  /** The connection is dropped immediately, and the call takes effect later. */
  z.strictObject({ kind: z.literal('delay-effect'), ms: z.number().nonnegative() }),
  /** The resources that the call creates are temporarily hidden from reads. */
  z.strictObject({ kind: z.literal('stale-reads'), seconds: z.number().positive() }),
]);

export const faultSchema = z.strictObject({
  match: z.strictObject({
    service: z.string(),
    /** The API action to match. `*` and `?` are wildcards. */
    action: z.string(),
    /** The fault applies from the nth matching call on, counting from 1. */
    nth: z.number().int().positive().default(1),
    times: z.number().int().positive().optional(),
    /** Wildcard patterns keyed by parameter name (`InstanceId.1`), by `bucket` or `key` for S3, or by `path`. */
    params: z.record(z.string(), z.string()).default({}),
  }),
  effect: effectSchema,
});

export type Fault = z.infer<typeof faultSchema>;
export type FaultInput = z.input<typeof faultSchema>;
export type FaultEffect = Fault['effect'];

interface ActiveFault extends Fault {
  readonly id: string;
  readonly budgets: TokenBuckets;
  seen: number;
  struck: number;
}

export class Faults {
  #armed: ActiveFault[] = [];
  #next = 1;

  add(fault: Fault): string {
    const id = `fault-${this.#next++}`;
    this.#armed.push({ ...fault, id, budgets: new TokenBuckets(), seen: 0, struck: 0 });
    return id;
  }

  clear(): void {
    this.#armed = [];
  }

  list(): ReadonlyArray<Fault & { id: string; seen: number; struck: number }> {
    return this.#armed;
  }

  /** Returns the fault effects that apply to this call, and updates the match counters. */
  match(service: string, action: string, param: (name: string) => string | undefined): FaultEffect[] {
    const effects: FaultEffect[] = [];
    for (const fault of this.#armed) {
      const { match } = fault;
      if (match.service !== service || !matchesPattern(match.action, action)) continue;
      if (
        !Object.entries(match.params).every(([name, pattern]) => matchesPattern(pattern, param(name) ?? ''))
      )
        continue;
      fault.seen += 1;
      if (fault.seen < match.nth || fault.struck >= (match.times ?? Number.POSITIVE_INFINITY)) continue;
      const { effect, budgets } = fault;
      if (effect.kind === 'throttle' && effect.budget && !budgets.shouldThrottle(action, effect.budget))
        continue;
      fault.struck += 1;
      effects.push(effect);
    }
    return effects;
  }
}

/** Returns the error that an AWS service sends when it throttles a request. */
export function throttleError(service: string): { code: string; message: string; status: number } {
  if (service === 'ec2')
    return { code: 'RequestLimitExceeded', message: 'Request limit exceeded.', status: 503 };
  if (service === 's3') return { code: 'SlowDown', message: 'Please reduce your request rate.', status: 503 };
  if (service === 'kms' || service === 'ssm')
    return { code: 'ThrottlingException', message: 'Rate exceeded', status: 400 };
  return { code: 'Throttling', message: 'Rate exceeded', status: 400 };
}
