/** Applies the approval policy to an operation: to its start, and to each control that it receives. */
import {
  ActivityFailure,
  CancellationScope,
  condition,
  isCancellation,
  log,
  upsertMemo,
  workflowInfo,
} from '@temporalio/workflow';
import { recordedActor, type OperationActors } from '../../domain/approvals/actors.ts';
import {
  controlRefusal,
  isAllowedUnsigned,
  mayApproveOwnPlan,
  startRefusal,
} from '../../domain/approvals/decisions.ts';
import {
  approversOf,
  hasConfinedApprovers,
  isConfinedRule,
  isPermitted,
  rulesFor,
  rulesOf,
  needsSecondPerson,
} from '../../domain/approvals/permissions.ts';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { controlSubject, WANTS_PROOFS_MEMO } from '../../domain/approvals/proof.ts';
import {
  EVERY_ZONE,
  RELEASE_MEMO,
  RELEASE_TYPES,
  type RecordedRelease,
  scopeOf,
  type OperationScope,
  type ReleaseScope,
} from '../../domain/approvals/scope.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import type { LockScopeInput } from '../../domain/lock/scope.ts';
import type { ControlMessage } from '../../domain/operations/control-messages.ts';
import {
  isStartedBySchedule,
  isStartedByZoneWatch,
  type OperationDefinition,
  type OperationInput,
} from '../../domain/operations/definition.ts';
import { isHandWrittenInput } from '../../domain/operations/hand-written-inputs.ts';
import { zoneWatchWorkflowId } from '../../domain/zone/automation/watch.ts';
import { scheduleReadOnlyActivity } from './activities.ts';
import type { AuthorizeControl, ControlSender } from './controls.ts';
import { hasForeignParent, identifyParent, ownParent, unsafeChildOption } from './parent.ts';
import {
  CHECK_ACTIVITY_OPTIONS,
  identifySigner,
  identifyStarter,
  readApprovalPolicy,
  refuseStart,
} from './proofs.ts';
import { createDeclinedFailure } from './questions.ts';
import type { OperationStatus } from './status.ts';
import { isForSpotInterruption } from '../../domain/lock/urgency.ts';
import type { ReleaseInput } from '../../activities/service/release-scope-queries.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { findReleaseScope, checkResourcesInInput } from './release-scope.ts';
import { samePersonRefusal } from './second-person.ts';
import { isForAutoscaling } from '../../domain/autoscaling/watch.ts';

/** The memo field in which a parent tells its child who started and approved it. */
export const PARENT_ACTORS_MEMO = 'parentActors';

const NEEDS_ANOTHER_APPROVAL =
  'its services have changed, so that it needs another approval; review the plan again';

const UNSIGNED_CHILD =
  'the approval policy requires a signed request, and workflow code cannot sign; start the operation from an activity, with the client library and a "requestId"';

export class Authorization {
  readonly #row: OperationDefinition;
  readonly #input: OperationInput & LockScopeInput;
  readonly #status: OperationStatus;
  /** Resolves once the policy is known. */
  readonly #reading: Promise<void>;
  /** `null` if there is no policy, `undefined` until it is known. */
  #policy: ApprovalPolicy | null | undefined;
  /** True if a team's workflow has planned this operation itself, and no policy forbids that. */
  #isPlannedByForeignParent = false;
  /** Set if the starter or an approver has a rule that names services or applications. It is carried across continue-as-new. */
  release: ReleaseScope | undefined;

  constructor(row: OperationDefinition, input: OperationInput & LockScopeInput, status: OperationStatus) {
    this.#row = row;
    this.#input = input;
    this.#status = status;
    status.setActors({ verified: false });
    this.#reading = CancellationScope.nonCancellable(() => this.#readPolicy());
  }

  get #scope(): OperationScope {
    return { ...scopeOf(workflowInfo().workflowType, this.#input), release: this.release };
  }

  /** The policy, if there is one and a user or a team's workflow started this operation. */
  get #policyForUser(): ApprovalPolicy | undefined {
    const isDirect = ownParent() === undefined && !isStartedBySchedule(this.#input.actor);
    return isDirect ? (this.#policy ?? undefined) : undefined;
  }

  /** True if the operation must be approved by a user other than its starter, even if its type needs no approval. */
  get needsSecondPerson(): boolean {
    const policy = this.#policyForUser;
    return policy !== undefined && needsSecondPerson(policy, this.#scope);
  }

  /** True if the parent's start counts as the approval. */
  get isApprovedByParent(): boolean {
    return ownParent() !== undefined || this.#isPlannedByForeignParent;
  }

  /** True if the `approvedPlan` of the input is an approval. Otherwise it only fixes which plan may run. */
  get acceptsApprovalInInput(): boolean {
    if (!this.#policy || ownParent() !== undefined) return true;
    return mayApproveOwnPlan(this.#policy, this.#scope, this.#input.actor);
  }

  /** A sentence that names the users who may approve, to follow the question. Empty without a policy. */
  get approversText(): string {
    if (!this.#policy) return '';
    const users = approversOf(this.#policy, this.#scope, this.#input.actor);
    const second = this.needsSecondPerson ? ' It needs a second person.' : '';
    return `${second} May approve: ${users.join(', ') || 'no user'}.`;
  }

  /** Records who approved the plan: the sender of the answer to this question, or else the operation's starter. */
  recordApproval(question?: string): void {
    const { decisions, actors } = this.#status;
    const answer = decisions.findLast((decision) => decision.question === question);
    // A child that did not ask keeps the approver of its parent.
    if (answer === undefined && ownParent() !== undefined) return;
    this.#status.setActors({ approvedBy: recordedActor(answer ?? { ...this.#input, ...actors }) });
  }

  /**
   * Establishes who started the operation. A verified user replaces the actor that the input claims.
   *
   * @param raw the workflow's input as it was sent
   * @throws {ApplicationFailure} `Declined` if there is a policy and the starter cannot be verified, or if a team's
   * workflow has started the operation with an unsafe option
   */
  async verifyStarter(raw: object): Promise<void> {
    // A condition resumes only after the controls that arrived with the start, so that a pause precedes the first step.
    await condition(() => this.#policy !== undefined);
    const policy = this.#policy;
    if (hasForeignParent()) this.#checkStartByForeignParent(raw);
    if (!policy) return;
    const { cronSchedule, retryPolicy } = workflowInfo();
    const parent = ownParent();
    const { actor } = this.#input;
    if (isForSpotInterruption(this.#input))
      return this.#requireParent('only the spot watch may set "interrupted" or "terminatesAt"');
    if (isForAutoscaling(this.#input))
      return this.#requireParent('only the pool watch may set "scaleUp" or "scaleDown"');
    if ('repair' in this.#input && (parent === undefined || !isStartedByZoneWatch(actor)))
      throw refuseStart('only the zone watch may set "repair"');
    if (parent !== undefined) return isStartedByZoneWatch(actor) ? this.#verifyZoneWatch() : undefined;
    // Temporal would start such a workflow again with its input, which after continue-as-new counts as approved.
    if (cronSchedule || retryPolicy)
      throw refuseStart(
        'under the approval policy, an operation cannot have a cron schedule or a retry policy',
      );
    if (isStartedBySchedule(actor)) return this.#verifySchedule(raw);
    const wait = { what: 'the pki worker to verify who started it' };
    const starter = await this.#status.whileWaiting(wait, () => identifyStarter(policy, raw));
    Object.assign(this.#input, verifiedSender(starter, this.#input));
    this.#status.setActors({ verified: true });
    if (!isPermitted(policy, starter, 'start', { ...this.#scope, zones: [EVERY_ZONE] }))
      await checkResourcesInInput(this.#scope.zones, this.#input);
    if (this.#needsConfinedRule(policy)) await this.#confine();
    else if (this.#mayAskConfinedApprover(policy)) await this.#inspectForApprovers();
  }

  /** Without a policy, a child with a full input runs unasked and with any options. */
  #checkStartByForeignParent(raw: object): void {
    const { workflowType: type } = workflowInfo();
    const unsafe = unsafeChildOption();
    this.#isPlannedByForeignParent = !this.#policy && !isHandWrittenInput(type, raw);
    if (this.#isPlannedByForeignParent) return unsafe === undefined ? undefined : log.warn(unsafe);
    if (this.#policy && !('proof' in raw)) throw refuseStart(UNSIGNED_CHILD);
    if (unsafe !== undefined) throw refuseStart(unsafe);
    const issue = inputLimitIssue(raw);
    if (issue !== undefined) throw new InvalidInput(`the input of ${type}`, [issue]);
  }

  /** A release that its starter has approved, such as an administrator's rollback, stays out of confined users' reach. */
  #mayAskConfinedApprover(policy: ApprovalPolicy): boolean {
    const { type } = this.#scope;
    const { zone = '', approvedPlan } = this.#input;
    const isApproved = approvedPlan !== undefined && this.acceptsApprovalInInput;
    return RELEASE_TYPES.includes(type) && !isApproved && hasConfinedApprovers(policy, type, zone);
  }

  async #inspectForApprovers(): Promise<void> {
    try {
      this.#recordRelease(await findReleaseScope(this.#input as ReleaseInput, true));
    } catch (error) {
      if (!(error instanceof ActivityFailure) || isCancellation(error)) throw error;
      // The starter needs no confined rule, so the release goes on, and only unconfined users can approve it.
      this.#recordRelease({ services: [], beyondService: 'could not be inspected' });
    }
  }

  #recordRelease(release: ReleaseScope): void {
    if (isEqualJson(this.release, release)) return;
    this.release = release;
    const recorded: RecordedRelease = {
      services: release.services,
      staysWithinServices: release.beyondService === undefined,
    };
    upsertMemo({ [RELEASE_MEMO]: recorded });
  }

  /** The services may have changed while the release waited, so that its approver's rule no longer covers it. */
  async #confirmConfinedApproval(policy: ApprovalPolicy): Promise<void> {
    const approver = this.#status.actors?.approvedBy?.actor;
    if (this.release === undefined || approver === undefined) return;
    await this.#inspectForApprovers();
    if (!isPermitted(policy, approver, 'approve', this.#scope)) throw refuseStart(NEEDS_ANOTHER_APPROVAL);
  }

  #needsConfinedRule(policy: ApprovalPolicy): boolean {
    const { type } = this.#scope;
    const { actor, zone = '' } = this.#input;
    const rules = rulesFor(policy, actor, 'start', type, zone);
    return RELEASE_TYPES.includes(type) && rules.length > 0 && rules.every(isConfinedRule);
  }

  async #confine(): Promise<void> {
    // An urgent rollback would preempt the operations of other users.
    Reflect.deleteProperty(this.#input, 'urgent');
    this.#recordRelease(await findReleaseScope(this.#input as ReleaseInput, true));
  }

  /**
   * Checks a release against the zone's current state, unless its starter may release anything anywhere. A release calls
   * this before it plans, and so also under the zone lock.
   *
   * @throws {ApplicationFailure} `Declined`
   */
  async checkRelease(input: ReleaseInput): Promise<void> {
    const policy = this.#policyForUser;
    const { actor } = this.#input;
    if (policy === undefined) return;
    if (rulesOf(policy, actor).some(isConfinedRule)) {
      const before = this.release;
      this.#recordRelease(await findReleaseScope(input, true));
      this.assertStartPermitted();
      const approversWith = (release: ReleaseScope | undefined): string[] =>
        approversOf(policy, { ...this.#scope, release }, actor);
      if (before && !isEqualJson(approversWith(before), approversWith(this.release)))
        throw refuseStart(NEEDS_ANOTHER_APPROVAL);
      return;
    }
    await this.#confirmConfinedApproval(policy);
    if (!isPermitted(policy, actor, 'start', { ...this.#scope, zones: [EVERY_ZONE] }))
      await findReleaseScope(input, false);
  }

  /** @throws {ApplicationFailure} `Declined` if the policy does not let the verified starter run this operation */
  assertStartPermitted(): void {
    const policy = this.#policyForUser;
    const refusal = policy && startRefusal(policy, this.#scope, this.#input.actor, this.#row.approval);
    if (refusal !== undefined) throw refuseStart(refusal);
  }

  readonly authorizeControl: AuthorizeControl = (message, messageId) => {
    const policy = this.#policy;
    if (policy === null) return undefined;
    // Applying these at once keeps them in the order in which they were sent.
    if (policy && message.proof === undefined && isAllowedUnsigned(policy, actionOf(message)))
      return undefined;
    return CancellationScope.nonCancellable(() => this.#checkControl(message, messageId));
  };

  async #readPolicy(): Promise<void> {
    if (workflowInfo().parent !== undefined) {
      await identifyParent();
      // A continued run has its own actors in the saved state.
      if (!this.#input.earlier) this.#status.setActors({ ...actorsOfParent() });
    }
    const policy = await readApprovalPolicy();
    this.#policy = policy;
    if (!policy) return;
    upsertMemo({ [WANTS_PROOFS_MEMO]: true });
    this.#status.setUnsignedControls(policy.unsigned);
  }

  async #checkControl(message: ControlMessage, messageId: string): Promise<ControlSender> {
    await this.#reading;
    const policy = this.#policy;
    const { control, choice, proof, actor, actorName } = message;
    if (!policy) return { actor, actorName };
    const action = actionOf(message);
    const refuse = (reason: string) =>
      createDeclinedFailure(`Cannot ${choice === undefined ? control : `decide "${choice}"`}: ${reason}`);
    const isOptional = isAllowedUnsigned(policy, action);
    const { workflowId, firstExecutionRunId: run, workflowType: type } = workflowInfo();
    const subject = controlSubject({ workflowId, run, type }, control, message);
    const request = { proof, subject, message: messageId };
    const identity = await identifySigner(policy, request, isOptional ? 'optional' : 'control');
    if ('refusal' in identity) {
      if (isOptional) return { actor, actorName };
      throw refuse(identity.refusal);
    }
    const attempt = { action, actor: identity.actor, starter: this.#input.actor };
    const refusal = controlRefusal(policy, this.#scope, attempt);
    if (refusal !== undefined) throw refuse(refusal);
    if (action === 'approve' && policy.identities && needsSecondPerson(policy, this.#scope)) {
      const doubt = await samePersonRefusal(policy, attempt.starter, attempt.actor);
      if (doubt !== undefined) throw refuse(doubt);
    }
    return { ...verifiedSender(identity.actor, message), verified: true };
  }

  async #verifySchedule(input: object): Promise<void> {
    const id = this.#input.actor.slice('schedule:'.length);
    const start = { id, type: workflowInfo().workflowType, input };
    const options = { ...CHECK_ACTIVITY_OPTIONS, summary: `checking schedule ${id}` };
    if (!(await scheduleReadOnlyActivity['schedule.matches'](start, options)))
      throw refuseStart(`the zone store has no schedule "${id}" that starts this operation with this input`);
    this.#status.setActors({ verified: true });
  }

  /** Only one workflow gives a child such an input, and it has checked the need with EC2 or Kubernetes. */
  #requireParent(refusal: string): void {
    if (ownParent() === undefined) throw refuseStart(refusal);
    this.#status.setActors({ verified: true });
  }

  async #verifyZoneWatch(): Promise<void> {
    const { zone = '' } = this.#input;
    const { parent, root = parent } = workflowInfo();
    const options = { ...CHECK_ACTIVITY_OPTIONS, summary: `checking the zone watch of ${zone}` };
    const isEnabled =
      root?.workflowId === zoneWatchWorkflowId(zone) &&
      (await scheduleReadOnlyActivity['watch.enabled']({ zone }, options));
    if (!isEnabled)
      throw refuseStart(`"${root?.workflowId}" is not the zone watch that is enabled for ${zone}`);
    this.#status.setActors({ verified: true });
  }
}

/** Any client and any team's workflow can set the memo of a workflow that it starts. */
const actorsOfParent = (): OperationActors | undefined =>
  ownParent() && (workflowInfo().memo?.[PARENT_ACTORS_MEMO] as OperationActors | undefined);

const actionOf = ({ control, choice }: ControlMessage): string => choice ?? control;

/** A display name is kept only for a Slack user, for whom the bot vouches. A person could claim any name. */
const verifiedSender = (actor: string, claimed: ControlSender): ControlSender => ({
  actor,
  actorName: actor.startsWith('slack:') ? claimed.actorName : undefined,
});
