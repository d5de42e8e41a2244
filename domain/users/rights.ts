/**
 * What the zone proxy lets a user do. It decides by an operation's type, zone and services. The Temporal workers check the
 * operation's input, and every approval.
 */
import { mayApproveOwnPlan } from '../approvals/decisions.ts';
import {
  isConfinedRule,
  isConfinedUser,
  isPermitted,
  needsSecondPerson,
  rulesOf,
  whyNotCovered,
} from '../approvals/permissions.ts';
import type { ApprovalPolicy, ApprovalRule } from '../approvals/policy.ts';
import { RELEASE_TYPES, traitsOf, type OperationScope, type RecordedRelease } from '../approvals/scope.ts';
import type { QueryAudience } from './query-workflows.ts';
import { baseIdOf, serviceOperationIds } from '../operations/service-ids.ts';
import type { PersonAccess } from '../access.ts';

export interface WorkflowFacts {
  readonly id: string;
  readonly type: string;
  readonly zone: string | undefined;
  /** The user who started the workflow through the proxy. */
  readonly starter?: string | undefined;
  /** Absent until a worker has inspected the release. */
  readonly release?: RecordedRelease | undefined;
}

const namesIn = ({ applications = [], services = [] }: ApprovalRule): string[] => [
  ...applications,
  ...services,
];

const coversZone = ({ zones }: ApprovalRule, zone: string = ''): boolean => zones?.includes(zone) ?? true;

/** In a confined rule, "*" stands only for releases. */
const grants = (rule: ApprovalRule, permission: 'start' | 'approve', type: string): boolean =>
  rule[permission].some((listed) => listed === '*' || listed === type) &&
  (!isConfinedRule(rule) || RELEASE_TYPES.includes(type));

/** The starter chooses the id, so the id never outweighs the services that a worker has recorded. */
function coversRelease(rule: ApprovalRule, { id, zone, release }: WorkflowFacts): boolean {
  if (release?.services.length) {
    if (whyNotCovered(rule, release) !== undefined) return false;
    if (release.staysWithinServices) return true;
  }
  // An apply of a services file is named after only one of its services.
  return baseIdOf(id) !== `services-${zone}` && serviceOperationIds(zone, namesIn(rule)).includes(id);
}

export class UserRights {
  readonly person: string;
  /** True for a user such as a pipeline, whose rules all name applications or services. */
  readonly isConfined: boolean;
  readonly #may: PersonAccess;
  readonly #policy: ApprovalPolicy | undefined;
  readonly #rules: readonly ApprovalRule[];
  /** True if only the workers restrict the user's operations. A Slack bot acts for users whom the proxy cannot see. */
  readonly #reachesAllOperations: boolean;

  constructor(person: string, may: PersonAccess, policy: ApprovalPolicy | undefined) {
    this.person = person;
    this.#may = may;
    this.#policy = policy;
    this.#rules = policy ? rulesOf(policy, person) : [];
    this.#reachesAllOperations = may === 'cluster-admin' || policy?.slack?.bots.includes(person) === true;
    this.isConfined = isConfinedUser(policy, { person, may });
  }

  /** Says why the user may not do something, such as `start DestroyZone`. */
  denial(action: string): string {
    return this.#policy === undefined
      ? `${this.person} has ${this.#may === 'none' ? 'no' : this.#may} access, and without an approval policy only cluster-admin users may ${action}`
      : `the approval policy does not let ${this.person} ${action}`;
  }

  mayStart(type: string): boolean {
    return this.#reachesAllOperations || this.#rules.some((rule) => grants(rule, 'start', type));
  }

  /**
   * An open operation blocks every other with the same id, so a release must have the id that a client gives it.
   *
   * @param names the services and applications that the input names
   */
  mayUseId({ id, type, zone }: WorkflowFacts, names: readonly string[]): boolean {
    if (this.#reachesAllOperations || !RELEASE_TYPES.includes(type)) return true;
    const own = serviceOperationIds(zone, [...names, ...this.#rules.flatMap(namesIn)]);
    return id === `services-${zone}` || own.includes(id);
  }

  mayQuery(audience: QueryAudience, zone: string | undefined): boolean {
    if (this.#reachesAllOperations) return true;
    const rules = this.#rules.filter((rule) => coversZone(rule, zone));
    if (typeof audience === 'string') return !this.isConfined || (audience === 'all' && rules.length > 0);
    // A rule that names services lets its users plan a release, even if it lets them start nothing.
    const plansServices = audience.includes('ApplyServices') && rules.some(isConfinedRule);
    return plansServices || audience.some((type) => this.#rulesFor(type, zone).length > 0);
  }

  /** True if the user may send an operation controls and answers. That includes those that need no signature. */
  mayControl(facts: WorkflowFacts): boolean {
    const { type, zone, starter } = facts;
    if (this.#reachesAllOperations || (starter === this.person && this.mayStart(type))) return true;
    return this.#rulesFor(type, traitsOf(type).everyZone ? undefined : zone).some(
      (rule) => !isConfinedRule(rule) || coversRelease(rule, facts),
    );
  }

  /** True if the user may pause, resume or remove a schedule or zone watch that starts this operation. */
  mayManageAutomation(scope: OperationScope): boolean {
    if (this.#policy === undefined) return this.#may === 'cluster-admin';
    return isPermitted(this.#policy, this.person, 'start', scope);
  }

  /** A schedule or zone watch runs without signatures, so its creator must be allowed to run the operation alone. */
  mayAutomate(scope: OperationScope): boolean {
    if (!this.mayManageAutomation(scope)) return false;
    if (this.#policy === undefined) return true;
    return traitsOf(scope.type).approval
      ? mayApproveOwnPlan(this.#policy, scope, this.person)
      : !needsSecondPerson(this.#policy, scope);
  }

  #rulesFor(type: string, zone: string | undefined): ApprovalRule[] {
    return this.#rules.filter(
      (rule) => (grants(rule, 'start', type) || grants(rule, 'approve', type)) && coversZone(rule, zone),
    );
  }
}
