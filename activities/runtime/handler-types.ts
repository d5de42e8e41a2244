import type { Kind, PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { ZoneLockCheckFactory } from '../cloud/fences.ts';
import type { FoundResource, LeftoverResource, SweepScope } from '../cloud/aws/found.ts';

/** Information about the current activity attempt, passed to a resource handler. */
export interface HandlerContext {
  readonly owner: Owner;
  /** Idempotency token for AWS calls: a 64-character hash that identifies the step and is the same in every attempt. */
  readonly token: string;
  /** Tags to put on new resources. They identify the operation, step and attempt that created the resource. */
  readonly tags: Readonly<Record<string, string>>;
  /** Aborted when the activity is cancelled or its worker shuts down. */
  readonly signal: AbortSignal;
  /** Cache of AWS responses. Only set when many resources are described and none is changed, as in a drift check. */
  readonly survey?: Map<unknown, Promise<unknown>>;
}

/** The context of handler methods that do not create anything. */
export type HandlerCallContext = Pick<HandlerContext, 'signal'>;

/**
 * Describes, creates and deletes one kind of resource. Each method makes one or a few plain API calls;
 * `createActivitiesForResourceKind` adds retries, reuse of existing resources, duplicate removal and waiting.
 */
export interface ResourceHandler<Plan, Ref> {
  /** Finds all resources that have this step's tags or the unique name in the plan. Read-only. */
  describe(plan: Plan, context: HandlerContext): Promise<readonly FoundResource<Ref>[]>;
  /** Creates and tags the resource in a single call. Only called if `describe` found nothing. */
  create(plan: Plan, context: HandlerContext): Promise<Ref>;
  /**
   * Adds what `create` could not do in one call, such as attachments, policies and attributes. Runs after `create` and
   * also when an existing resource is reused, so it must be idempotent. Returns the updated resource reference.
   */
  complete?(ref: Ref, plan: Plan, context: HandlerContext): Promise<Ref>;
  /**
   * Updates the resource in place to match `plan`, and removes what only the `former` plans contained. Additions made
   * outside zonewright are kept. Must be idempotent. Omitted if any change requires replacing the resource.
   */
  amend?(ref: Ref, plan: Plan, former: readonly Plan[], context: HandlerCallContext): Promise<Ref>;
  /** Deletes the resource. Succeeds if it is already gone. A sweep for leftover resources passes no plan and no owner. */
  remove(
    ref: Ref,
    plan: Plan | undefined,
    context: HandlerCallContext & { readonly owner?: Owner },
  ): Promise<void>;
  /**
   * Lists the resources tagged with an operation, zone or environment. Set to `'with its parent'` for a kind of
   * resource that is deleted with its parent, such as a route.
   */
  leftovers:
    | ((scope: SweepScope, context: HandlerCallContext) => Promise<readonly LeftoverResource<Ref>[]>)
    | 'with its parent';
  /** Returns why the new resource is not ready yet, or `undefined` once it is. Omitted if it is ready immediately. */
  pending?(ref: Ref, plan: Plan, context: HandlerCallContext): Promise<string | undefined>;
  /** Marks a resource that all zones share. An existing one is always reused, and it is never deleted. */
  readonly shared?: true;
}

export type ResourceHandlers = { readonly [K in Kind]: ResourceHandler<PlanOf<K>, RefOf<K>> };

export interface HandlerInput<K extends Kind = Kind> {
  readonly owner: Owner;
  readonly plan: PlanOf<K>;
  /** Tags to set at creation, in addition to the owner tags. */
  readonly tags?: Readonly<Record<string, string>>;
  /** The resource that this step returned earlier. It takes precedence over any other resource that is found. */
  readonly known?: RefOf<K>;
  /** True when undoing a create that was abandoned before it returned, so the resource may still appear. */
  readonly mayAppear?: boolean;
}

export interface HandlerSettings {
  /** How long AWS can take to show a resource after a create request with an unknown outcome, in milliseconds. */
  readonly consistencyWindowMs: number;
  /** Request timeout in milliseconds, after which the outcome is unknown. Default: 0. */
  readonly requestTimeoutMs?: number;
  /** Polling interval while waiting for AWS, in milliseconds. */
  readonly pollMs: number;
  /** Checks the fence before each mutation. If omitted, every mutation that carries a fence is refused. */
  readonly permits?: ZoneLockCheckFactory;
}

export const resourceIdOf = (ref: unknown): string => (ref as { id: string }).id;
