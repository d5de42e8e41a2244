import { ApplicationFailure, Context } from '@temporalio/activity';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { WriteTextPageInput } from '../../activities/store/store-mutations.ts';
import { storeKeyOfTextPage, type TextPageId } from '../../domain/store/operation-text.ts';
import type { Kind } from '../../domain/resources/index.ts';

/** A failure to inject into a call. */
export interface InjectedFailure {
  /** Whether the call fails before or after it has taken effect. Default: before. */
  readonly when?: 'before' | 'after';
  readonly type: string;
  /** Default: the call and the type. */
  readonly message?: () => string;
  readonly retryable?: boolean;
  readonly nextDelayMs?: number;
  readonly details?: Readonly<Record<string, unknown>>;
  /** How many attempts fail. Default: all. */
  readonly times?: number;
}

/** A blocked call. */
export interface Held {
  /** Resolves when the call has begun. */
  readonly began: Promise<void>;
  release(): void;
}

interface Resource {
  readonly kind: Kind;
  readonly step: string;
  readonly incarnation: number;
}

interface SweepInput {
  readonly kept: readonly string[];
  readonly kinds?: readonly Kind[];
}

const MEET_MS = 5_000;

/**
 * The cloud of one toy operation. It tracks resources and calls, and fails or blocks calls on request.
 * Calls are named as in `vpc.create vpc` or `sweep`.
 */
export class ToyCloud {
  /** Calls in the order in which they began, every attempt. */
  readonly calls: string[] = [];
  /** The same, with `began` and `ended`. */
  readonly events: string[] = [];
  /** When each call began, in the server's skipped time. */
  readonly times: number[] = [];
  readonly things = new Map<string, Resource>();
  readonly records: Array<{ operation: string; content: Record<string, unknown> }> = [];
  /** Ids of resources that appear without a step. Each sweep takes the first entry. */
  readonly late: string[][] = [];
  /** The delay that a sweep requests before the next one. */
  sweepAgainMs = 60_000;
  /** If true, sweeps find resources but cannot delete them. */
  sticky = false;
  readonly #troubles = new Map<string, { trouble: InjectedFailure; left: number }>();
  readonly #gates = new Map<string, { began: () => void; open: Promise<void>; heedsCancel: boolean }>();
  readonly #meetings: Array<{ readonly expected: ReadonlySet<string>; readonly come: Set<string> }> = [];
  readonly #now: () => Promise<number>;
  readonly #open = Promise.withResolvers<void>();
  readonly #pages = new Map<string, string>();
  #made = 0;

  constructor(now: () => Promise<number>) {
    this.#now = now;
  }

  /** Calls block until this is called. */
  open(): void {
    this.#open.resolve();
  }

  fail(call: string, trouble: InjectedFailure): void {
    this.#troubles.set(call, { trouble, left: trouble.times ?? Infinity });
  }

  heal(call: string): void {
    this.#troubles.delete(call);
  }

  /** Blocks a call before it takes effect, until released. With `heedsCancel`, cancellation also ends it. */
  hold(call: string, options: { readonly heedsCancel?: boolean } = {}): Held {
    const began = Promise.withResolvers<void>();
    const open = Promise.withResolvers<void>();
    this.#gates.set(call, {
      began: began.resolve,
      open: open.promise,
      heedsCancel: options.heedsCancel ?? false,
    });
    return { began: began.promise, release: () => open.resolve() };
  }

  /** Lets each of these calls end only when all of them have begun. */
  meet(...calls: string[]): void {
    this.#meetings.push({ expected: new Set(calls), come: new Set() });
  }

  /** Steps of calls of one verb, in order: `steps('delete')`. */
  steps(verb: string): string[] {
    return this.calls.filter((call) => call.includes(`.${verb} `)).map((call) => call.split(' ')[1] ?? '');
  }

  count(call: string): number {
    return this.calls.filter((one) => one === call).length;
  }

  async perform(activity: string, input: unknown): Promise<unknown> {
    const call = nameOf(activity, input);
    await this.#open.promise;
    const now = await this.#now(); // time is not skipped while an activity runs
    this.calls.push(call);
    this.times.push(now);
    this.events.push(`began ${call}`);
    try {
      await this.#wait(call);
      this.#raise(call, 'before');
      const result = this.#effect(activity, input);
      this.#raise(call, 'after');
      return result;
    } finally {
      this.events.push(`ended ${call}`);
    }
  }

  async #wait(call: string): Promise<void> {
    const meeting = this.#meetings.find(({ expected }) => expected.has(call));
    meeting?.come.add(call);
    const deadline = Date.now() + MEET_MS;
    while (meeting && meeting.come.size < meeting.expected.size) {
      if (Date.now() > deadline)
        throw ApplicationFailure.nonRetryable(
          `${call} did not run concurrently with the others`,
          'LeftAlone',
        );
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    const gate = this.#gates.get(call);
    if (!gate) return;
    gate.began();
    const context = Context.current();
    const beats = setInterval(() => context.heartbeat(), 50);
    try {
      await (gate.heedsCancel ? Promise.race([gate.open, context.cancelled]) : gate.open);
    } finally {
      clearInterval(beats);
    }
  }

  #raise(call: string, when: 'before' | 'after'): void {
    const entry = this.#troubles.get(call);
    if (!entry || entry.left <= 0 || (entry.trouble.when ?? 'before') !== when) return;
    entry.left -= 1;
    const { type, retryable = false, nextDelayMs, details } = entry.trouble;
    throw ApplicationFailure.create({
      type,
      nonRetryable: !retryable,
      message: entry.trouble.message?.() ?? `${call}: ${type}`,
      ...(details ? { details: [details] } : {}),
      ...(nextDelayMs === undefined ? {} : { nextRetryDelay: nextDelayMs }),
    });
  }

  #effect(activity: string, input: unknown): unknown {
    if (activity === 'sweep') return this.#sweep(input as SweepInput);
    if (activity === 'page.write')
      return void this.#pages.set(keyOf(input), (input as WriteTextPageInput).text);
    if (activity === 'page.read') return this.#pages.get(keyOf(input));
    if (activity === 'record.write') return void this.records.push(input as (typeof this.records)[number]);
    const [kind, verb] = activity.split('.') as [Kind, string];
    if (verb === 'create') return { id: this.#create(kind, input as HandlerInput) };
    if (verb === 'delete') for (const id of this.#idsOf(input as HandlerInput)) this.things.delete(id);
    return undefined;
  }

  #create(kind: Kind, { owner: { step, incarnation } }: HandlerInput): string {
    const [known] = this.#idsOf({ owner: { step, incarnation } });
    if (known !== undefined) return known;
    const id = `${step}-${++this.#made}`;
    this.things.set(id, { kind, step, incarnation });
    return id;
  }

  #idsOf({ owner }: { readonly owner: Pick<HandlerInput['owner'], 'step' | 'incarnation'> }): string[] {
    const mine = ({ step, incarnation }: Resource) =>
      step === owner.step && incarnation === owner.incarnation;
    return [...this.things].filter(([, thing]) => mine(thing)).map(([id]) => id);
  }

  #sweep({ kept, kinds: wanted }: SweepInput) {
    for (const id of this.late.shift() ?? [])
      this.things.set(id, { kind: 'vpc', step: 'late', incarnation: 1 });
    const left = [...this.things].filter(
      ([id, { kind, step }]) => !kept.includes(id) && (step === 'late' || (wanted?.includes(kind) ?? true)),
    );
    if (!this.sticky) for (const [id] of left) this.things.delete(id);
    return { left: left.map(([id, { kind }]) => ({ kind, id })), againAfterMs: this.sweepAgainMs };
  }
}

const keyOf = (input: unknown): string => storeKeyOfTextPage(input as TextPageId);

function nameOf(activity: string, input: unknown): string {
  const owner = (input as Partial<HandlerInput> | undefined)?.owner;
  if (!owner) return activity;
  return `${activity} ${owner.step}${owner.incarnation > 1 ? `#${owner.incarnation}` : ''}`;
}
