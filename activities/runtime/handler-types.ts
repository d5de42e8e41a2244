import type { Kind, PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { Permits } from '../cloud/fences.ts';
import type { Found, Leftover, SweepScope } from '../cloud/aws/found.ts';

/** What an effect knows about the attempt it runs in. */
export interface HandlerContext {
  readonly owner: Owner;
  /** hash(operation, step, incarnation), 64 characters: the client token where AWS takes one. Never random. */
  readonly token: string;
  /** Tags to create with; they name operation, step, incarnation and attempt. */
  readonly tags: Readonly<Record<string, string>>;
  /** Aborted when the activity is cancelled or its worker shuts down. */
  readonly signal: AbortSignal;
  /** Where many parts are described and nothing is changed: what was read for one of them, by whom or what it is of. */
  readonly survey?: Map<unknown, Promise<unknown>>;
}

/** All that a call which is no create needs to know. */
export type CallContext = Pick<HandlerContext, 'signal'>;

/**
 * How one kind of resource is looked up, made and unmade. Without one of the four it does not compile.
 * Each method is a plain call or a few; retries, adoption, duplicates and waiting are `handlerActivities`' work.
 */
export interface ResourceHandler<Plan, Ref> {
  /** Everything that bears this step's tags, or stands where the plan's natural name says. Read only. */
  describe(plan: Plan, context: HandlerContext): Promise<readonly Found<Ref>[]>;
  /** Makes it by one call, tagged at creation. Called only after `describe` found nothing. */
  create(plan: Plan, context: HandlerContext): Promise<Ref>;
  /**
   * Makes what one call could not: attachments, policies, attributes. Called after `create` and after each adoption,
   * so it must do nothing where nothing is missing. Returns the ref with what it learned.
   */
  complete?(ref: Ref, plan: Plan, context: HandlerContext): Promise<Ref>;
  /**
   * Makes what is there as `plan` says, and takes away what only `former` plans had; what somebody else has added stays. Runs
   * any number of times. Absent where a change needs another one.
   */
  amend?(ref: Ref, plan: Plan, former: readonly Plan[], context: CallContext): Promise<Ref>;
  /** Unmakes it; succeeds when it is gone already. `plan` is absent in a sweep. */
  remove(ref: Ref, plan: Plan | undefined, context: CallContext): Promise<void>;
  /** Everything of this kind that the scope's tags name; `'with its parent'` where it cannot outlive its parent. */
  leftovers:
    ((scope: SweepScope, context: CallContext) => Promise<readonly Leftover<Ref>[]>) | 'with its parent';
  /** What it still waits for after creation, `undefined` when it is ready; absent where it is ready at once. */
  pending?(ref: Ref, plan: Plan, context: CallContext): Promise<string | undefined>;
  /** True for what all share: adopted wherever it is found, never removed. */
  readonly shared?: true;
}

export type ResourceHandlers = { readonly [K in Kind]: ResourceHandler<PlanOf<K>, RefOf<K>> };

export interface HandlerInput<K extends Kind = Kind> {
  readonly owner: Owner;
  readonly plan: PlanOf<K>;
  /** To create it with, beside those of its owner. */
  readonly tags?: Readonly<Record<string, string>>;
  /** What an earlier run of this step returned: it wins over whatever else is found. */
  readonly known?: RefOf<K>;
  /** True for the undo of a step whose do was given up before it answered: what it asked for may still appear. */
  readonly mayAppear?: boolean;
}

export interface HandlerSettings {
  /** How long after an ambiguous answer a resource may still appear, milliseconds. */
  readonly consistencyWindowMs: number;
  /** A request that takes longer has an unknown outcome, milliseconds; none takes any time without it. */
  readonly requestTimeoutMs?: number;
  /** How often the cloud is asked while waiting, milliseconds. */
  readonly pollMs: number;
  /** What lets effects act. Without it every one that carries a fence is refused. */
  readonly permits?: Permits;
}

export const idOf = (ref: unknown): string => (ref as { id: string }).id;
