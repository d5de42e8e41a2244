import { Context } from '@temporalio/activity';
import type { HandlerInput } from '../../../activities/runtime/handler-types.ts';
import { asActivity } from '../../../activities/runtime/failures.ts';
import { NotYet, ZonewrightError, type FailureType } from '../../../domain/errors.ts';
import { kinds, type Kind } from '../../../domain/resources/index.ts';
import { defaultResponses } from './responses.ts';
import type { Responses } from './response-types.ts';
import { World } from './world.ts';

/** The polling interval of a wait, in skipped time. */
const POLL_MS = 60_000;

class Failing {
  readonly type: FailureType;
  readonly message: string;

  constructor(type: FailureType, message: string) {
    this.type = type;
    this.message = message;
  }

  throw(): never {
    if (this.type === 'NotYet') throw new NotYet(this.message, POLL_MS);
    throw new ZonewrightError(this.type, this.message);
  }
}

class InTurn<T> {
  readonly replies: readonly T[];

  constructor(replies: readonly T[]) {
    this.replies = replies;
  }
}

/** Makes a call fail every time. `NotYet` means that the condition of a wait is not met yet. */
export const fails = (type: FailureType, message: string = type): Failing => new Failing(type, message);
/** Returns the replies in order and then repeats the last one. `DEFAULT_REPLY` stands for the default response. */
export const inSequence = <const T extends readonly unknown[]>(...replies: T): InTurn<T[number]> =>
  new InTurn(replies);
export const DEFAULT_REPLY: Readonly<Record<string, never>> = {};

type Reply<T> = Failing | typeof DEFAULT_REPLY | (T extends readonly unknown[] ? T : Partial<T>);
type ScriptedReply<N extends keyof Responses, R = Reply<Awaited<ReturnType<Responses[N]>>>> =
  R | InTurn<R> | ((input: Parameters<Responses[N]>[0], cloud: Cloud) => R);
type HandlerCall = `${Kind}.${'create' | 'delete' | 'ready'}${'' | ` ${string}`}`;

/** Overrides of the default responses, by activity. For an object, give only the fields that differ. */
export type Script = {
  readonly [N in keyof Responses]?: ScriptedReply<N>;
} & { readonly [call in HandlerCall]?: Failing | InTurn<Failing | typeof DEFAULT_REPLY> };

/** An abort, a cancellation or a pause that arrives while a call is running. */
export interface Interruption {
  readonly during: string;
  /** `held` returns the number of blocked calls of `workflowId`. Resolves to the ids of the cancelled activities. */
  readonly by: (held: () => number, workflowId: string) => Promise<readonly string[]>;
}

/** A call that fails once. */
export interface Fault {
  readonly call: string;
  /** Which occurrence of the call, from 1. */
  readonly nth: number;
  readonly when: 'before its effect' | 'after its effect';
}

/** The fake cloud of one operation: its resources, scripted responses and a log of all calls. */
export class Cloud {
  readonly world: World;
  /** Other zones that child operations create, by name. */
  readonly others = new Map<string, World>();
  /** Every attempt, in order: `node.look`, `instance.create machines/worker-1/instance`. */
  readonly calls: string[] = [];
  /** The workflow id of each call. */
  readonly callers: string[] = [];
  /** The calls that are mutations. */
  readonly changes: string[] = [];
  faults: readonly Fault[] = [];
  /** The faults that have made a call fail. */
  readonly struck: Fault[] = [];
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

  get wasInterrupted(): boolean {
    return this.#stop !== undefined;
  }

  /** Names of all activities that operations schedule. */
  static readonly activities: readonly string[] = [
    ...Object.keys(defaultResponses),
    ...kinds.flatMap((kind) => ['create', 'delete', 'ready'].map((verb) => `${kind}.${verb}`)),
  ];

  readonly perform = asActivity('act', async (activity: string, input: unknown): Promise<unknown> => {
    const call = callOf(activity, input);
    const { workflowId = '' } = Context.current().info.workflowExecution ?? {};
    this.calls.push(call);
    this.callers.push(workflowId);
    const fault = this.faults.find(
      (one) => one.call === call && one.nth === this.calls.filter((other) => other === call).length,
    );
    if (fault) this.struck.push(fault);
    if (fault?.when === 'before its effect') fails('CloudRefused').throw();
    if (isHandlerCall(activity) || 'lease' in (input as object)) this.changes.push(call);
    if (this.#interruption?.during === call)
      this.#stop ??= this.#interruption.by(() => this.#held, workflowId);
    await this.#stopped(activity);
    const reply = await (this.#reply(call, input) ?? this.#reply(activity, input));
    if (reply instanceof Failing) reply.throw();
    const usual = await this.#usual(activity, input, this.#worldOf(workflowId));
    if (fault) fails('CloudRefused').throw();
    const isPartial = typeof usual === 'object' && !Array.isArray(usual);
    return reply === undefined || reply === DEFAULT_REPLY
      ? usual
      : isPartial
        ? { ...usual, ...reply }
        : reply;
  });

  /** Blocks a call until the interruption arrives. Creations and deletions then complete; other cancelled calls fail. */
  async #stopped(activity: string): Promise<void> {
    if (this.#stop === undefined || this.#isStopped) return;
    this.#held += 1;
    const cancelled = await this.#stop;
    this.#isStopped = true;
    const context = Context.current();
    if (/\.(create|delete)$/.test(activity) || !cancelled.includes(context.info.activityId)) return;
    const beats = setInterval(() => context.heartbeat(), 50);
    await context.cancelled.finally(() => clearInterval(beats));
  }

  #reply(call: string, input: unknown): unknown {
    const scripted = this.#script[call];
    if (typeof scripted === 'function') return scripted(input, this);
    if (!(scripted instanceof InTurn)) return scripted;
    const turn = this.calls.filter((one) => one === call || one.startsWith(`${call} `)).length;
    return scripted.replies[Math.min(turn, scripted.replies.length) - 1];
  }

  /** Child operations are named after their zone: `create-zone04`. */
  #worldOf(workflowId: string): World {
    const [zone] = /zone\d\d$/.exec(workflowId) ?? [];
    if (zone === undefined || zone === this.world.manifest?.zone) return this.world;
    const { recordSets } = this.world;
    const other = this.others.get(zone) ?? Object.assign(new World(), { recordSets, beside: this.world });
    this.others.set(zone, other);
    this.world.successor = other;
    return other;
  }

  #usual(activity: string, input: unknown, world: World): unknown {
    if (!isHandlerCall(activity)) return defaultResponses[activity as keyof Responses](input as never, world);
    const [kind, verb] = activity.split('.') as [Kind, string];
    if (verb === 'create') return world.create(kind, input as HandlerInput);
    if (verb === 'delete') world.remove(kind, input as HandlerInput);
    return undefined;
  }
}

const isHandlerCall = (activity: string): boolean => !(activity in defaultResponses);

const callOf = (activity: string, input: unknown): string =>
  isHandlerCall(activity) ? `${activity} ${(input as HandlerInput).owner.step}` : activity;
