import { Context } from '@temporalio/activity';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { asActivity } from '../../activities/runtime/failures.ts';
import { NotYet, ZonewrightError, type FailureType } from '../../domain/errors.ts';
import { kinds, type Kind } from '../../domain/resources/index.ts';
import { answers } from './answers.ts';
import type { Answers } from './asked.ts';
import { World } from './world.ts';

/** How often what has not happened yet is looked at: every minute of skipped time. */
const AGAIN_MS = 60_000;

class Failing {
  readonly type: FailureType;
  readonly message: string;

  constructor(type: FailureType, message: string) {
    this.type = type;
    this.message = message;
  }

  throw(): never {
    if (this.type === 'NotYet') throw new NotYet(this.message, AGAIN_MS);
    throw new ZonewrightError(this.type, this.message);
  }
}

class InTurn<T> {
  readonly replies: readonly T[];

  constructor(replies: readonly T[]) {
    this.replies = replies;
  }
}

/** Fails each time; `NotYet` is what a wait says while nothing happens. */
export const fails = (type: FailureType, message: string = type): Failing => new Failing(type, message);
/** One reply after the other; the last one for ever. `USUAL` is what is answered where nothing is amiss. */
export const inTurn = <const T extends readonly unknown[]>(...replies: T): InTurn<T[number]> =>
  new InTurn(replies);
export const USUAL: Readonly<Record<string, never>> = {};

type Reply<T> = Failing | typeof USUAL | (T extends readonly unknown[] ? T : Partial<T>);
type Said<N extends keyof Answers, R = Reply<Awaited<ReturnType<Answers[N]>>>> =
  R | InTurn<R> | ((input: Parameters<Answers[N]>[0]) => R);
type EffectCall = `${Kind}.${'create' | 'delete' | 'ready'}${'' | ` ${string}`}`;

/** What is answered otherwise than usual, by activity; of an object the fields that differ. */
export type Script = {
  readonly [N in keyof Answers]?: Said<N>;
} & { readonly [call in EffectCall]?: Failing | InTurn<Failing | typeof USUAL> };

/** Somebody stops an operation while a call is at work. */
export interface Interruption {
  readonly during: string;
  /** `held` says how many calls are at work, which `workflowId` waits for. Resolves to the ids of those that are cancelled. */
  readonly by: (held: () => number, workflowId: string) => Promise<readonly string[]>;
}

/** The cloud of one operation: a small world, answers by script, and the order of all that was asked. */
export class Cloud {
  readonly world: World;
  /** Zones that parts of the operation make beside its own, by name. */
  readonly others = new Map<string, World>();
  /** Every attempt: `node.look`, `instance.create machines/worker-1/instance`. */
  readonly calls: string[] = [];
  /** Those of them that may change something. */
  readonly changes: string[] = [];
  readonly #script: Readonly<Record<string, unknown>>;
  readonly #interruption: Interruption | undefined;
  #stop: Promise<readonly string[]> | undefined;
  #held = 0;
  #isStopped = false;

  constructor(world: World, script: Script, interruption?: Interruption) {
    this.world = world;
    this.#script = script;
    this.#interruption = interruption;
  }

  /** Names of all activities that operations schedule. */
  static readonly activities: readonly string[] = [
    ...Object.keys(answers),
    ...kinds.flatMap((kind) => ['create', 'delete', 'ready'].map((verb) => `${kind}.${verb}`)),
  ];

  readonly perform = asActivity('act', async (activity: string, input: unknown): Promise<unknown> => {
    const call = callOf(activity, input);
    this.calls.push(call);
    if (isEffect(activity) || 'lease' in (input as object)) this.changes.push(call);
    const { workflowId = '' } = Context.current().info.workflowExecution ?? {};
    if (this.#interruption?.during === call)
      this.#stop ??= this.#interruption.by(() => this.#held, workflowId);
    await this.#stopped(activity);
    const reply = this.#reply(call, input) ?? this.#reply(activity, input);
    if (reply instanceof Failing) reply.throw();
    const usual = await this.#usual(activity, input, this.#worldOf(workflowId));
    const isPart = typeof usual === 'object' && !Array.isArray(usual);
    return reply === undefined || reply === USUAL ? usual : isPart ? { ...usual, ...reply } : reply;
  });

  /** Calls at work wait for the stop. Then effects come to their ends all the same; whatever else is cancelled, ends. */
  async #stopped(activity: string): Promise<void> {
    if (this.#stop === undefined || this.#isStopped) return;
    this.#held += 1;
    const cancelled = await this.#stop;
    this.#isStopped = true;
    const context = Context.current();
    if (isEffect(activity) || !cancelled.includes(context.info.activityId)) return;
    const beats = setInterval(() => context.heartbeat(), 50);
    await context.cancelled.finally(() => clearInterval(beats));
  }

  #reply(call: string, input: unknown): unknown {
    const said = this.#script[call];
    if (typeof said === 'function') return (said as (input: unknown) => unknown)(input);
    if (!(said instanceof InTurn)) return said;
    const turn = this.calls.filter((one) => one === call || one.startsWith(`${call} `)).length;
    return said.replies[Math.min(turn, said.replies.length) - 1];
  }

  /** Parts of an operation are named after their zones: `create-zone04`. */
  #worldOf(workflowId: string): World {
    const [zone] = /zone\d\d$/.exec(workflowId) ?? [];
    if (zone === undefined || zone === this.world.manifest?.zone) return this.world;
    const { recordSets } = this.world;
    const other = this.others.get(zone) ?? Object.assign(new World(), { recordSets, beside: this.world });
    this.others.set(zone, other);
    return other;
  }

  #usual(activity: string, input: unknown, world: World): unknown {
    if (!isEffect(activity)) return answers[activity as keyof Answers](input as never, world);
    const [kind, verb] = activity.split('.') as [Kind, string];
    if (verb === 'create') return world.create(kind, input as HandlerInput);
    if (verb === 'delete') world.remove(kind, input as HandlerInput);
    return undefined;
  }
}

const isEffect = (activity: string): boolean => !(activity in answers);

const callOf = (activity: string, input: unknown): string =>
  isEffect(activity) ? `${activity} ${(input as HandlerInput).owner.step}` : activity;
