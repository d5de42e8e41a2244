/** Takes all Deployments of a release to their new version together, and all back if one of them fails. */
import { isCancellation, TemporalFailure } from '@temporalio/workflow';
import type { TrialSizes } from '../../../activities/application/running-release.ts';
import type { LivePlan, Release } from '../../../domain/applications/release.ts';
import { blockOfTemplate, WHOLE_DEPLOYMENT } from '../../../domain/discovery/deployment-pods.ts';
import { isEqualJson } from '../../../domain/hash.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import {
  otherWorkloadChecks,
  rolledDeployments,
  runsHooksAfterChecks,
  type RolledDeployment,
  routeChecksOf,
} from '../../../domain/plans/application/checks.ts';
import type { ReleasedService, ReleasePlan } from '../../../domain/plans/application/plan.ts';
import { withdrawnVersionsOf } from '../../../domain/plans/application/route-guard.ts';
import type { ServiceChecks } from '../../../domain/plans/service/checks.ts';
import type { CanaryStep } from '../../../domain/plans/service/rollout-settings.ts';
import { servicePodSettingsOf } from '../../../domain/services/kubernetes/shape.ts';
import { hashPlanAndRunForQuestionId } from '../../runtime/approval.ts';
import type { Operation } from '../../runtime/operation.ts';
import { applyPlan } from '../../runtime/steps.ts';
import { canaryName } from '../canary.ts';
import { RolloutChecks } from '../checks.ts';
import { definitionStep } from '../steps.ts';
import { errorGuardOf, type Canary, type Watch, type Workload } from '../workload.ts';
import { ReleaseBatches } from './batches.ts';
import { runHooks, warnOfWhatStays } from './hooks.ts';
import { deploymentNameOf, ReleaseTraffic } from './traffic.ts';
import { ReleaseRoutes } from './routes.ts';
import { releaseWaitOptions } from './waits.ts';

export class DeploymentRollout implements Workload {
  readonly name: string;
  readonly planned: readonly ServiceChecks[];
  readonly hasSoak = true;
  readonly judgeRoutes: (() => Promise<void>) | undefined;
  readonly checks: RolloutChecks;
  readonly traffic: ReleaseTraffic;
  readonly #operation: Operation;
  readonly #plan: ReleasePlan;
  readonly #live: LivePlan;
  readonly #release: Release;
  readonly #rolled: readonly RolledDeployment[];
  readonly #others: readonly ServiceChecks[];
  readonly #batches: ReleaseBatches;
  readonly #routes: ReleaseRoutes;
  #trials: TrialSizes = {};
  /** A retry cannot repeat the canary of a trial that its Deployment has adopted. */
  #hasHandedOver = false;

  constructor(operation: Operation, plan: ReleasePlan, live: LivePlan, release: Release) {
    this.#operation = operation;
    this.#plan = plan;
    this.#live = live;
    this.#release = release;
    this.#rolled = rolledDeployments(plan, live);
    this.#others = otherWorkloadChecks(plan, live);
    this.#batches = new ReleaseBatches(plan, release);
    this.name = release.application;
    this.planned = [
      ...this.#rolled.map(({ checks }) => checks),
      ...this.#others,
      ...routeChecksOf(plan, live),
    ];
    this.#routes = new ReleaseRoutes(operation, plan, live);
    this.judgeRoutes = this.#routes.judgeBesideSoak;
    this.checks = new RolloutChecks(operation, plan, this);
    this.traffic = new ReleaseTraffic(operation, plan, release, this.#rolled);
  }

  async run<T>(steps: () => Promise<T>): Promise<T> {
    const operation = this.#operation;
    const { before } = this.#live.hooks;
    if (this.#routes.isGuarded) await this.#routes.measure();
    await operation.askOnFailure(`${before.event} hooks of ${this.name}`, () =>
      runHooks(operation, this.#plan, this.#release, before),
    );
    await applyPlan(operation, this.#definitionSteps());
    warnOfWhatStays(operation, this.#release, this.#live);
    const attempt = async (retries: number): Promise<T> => {
      this.traffic.attempt = retries;
      this.#routes.beginAttempt(retries);
      try {
        const result = await steps();
        if (runsHooksAfterChecks(this.#plan, this.#live)) await this.#watching(() => this.#runPostHooks());
        if (this.#routes.isGuarded) await this.#routes.judgeBeforeCommit(this.#release);
        return result;
      } catch (error) {
        // Move the traffic back even if the watch already has: a mutation that was being cancelled may have moved it forward
        // again. An undo that follows at once deletes the trials.
        if (error instanceof TemporalFailure)
          await this.traffic.goBack(
            operation.onFailure !== 'roll-back' && !isCancellation(error),
            withdrawnVersionsOf(this.#plan, this.#live),
          );
        throw error;
      }
    };
    return operation.askOnFailure(`release ${this.name}`, attempt, 'Declined');
  }

  attempt<T>(_step: string, body: () => Promise<T>): Promise<T> {
    return body();
  }

  together(steps: () => Promise<void>): Promise<void> {
    return this.checks.underOneWatch(steps);
  }

  async startPods(tryCanary: (canary: Canary) => Promise<void>): Promise<void> {
    const first = sizesOf(this.#rolled, (one) => one.checks.canary[0]?.count ?? one.change.trialSize);
    await this.#operation.asStep(`start ${this.name}`, () => this.#start(first));
    await this.#checkRoutes(false);
    if (this.#routes.isGuarded)
      await this.#routes.endOutagesBefore(this.#rolled.filter(({ service }) => service in this.#trials));
    for (let step = 0; this.#canariesAt(step).length > 0; step++) await tryCanary(this.#canaryAt(step));
    const planned = sizesOf(this.#rolled, ({ change }) => change.trialSize);
    this.#routes.beginStartingPods();
    if (!isEqualJson(first, planned)) await this.#watching(() => this.#growTrials(planned));
  }

  async shiftTraffic(): Promise<void> {
    const isComplete = ({ service, change }: RolledDeployment): boolean =>
      change.numbered.length > 0 || (this.#trials[service] ?? -1) >= change.count;
    await this.#operation.asStep(`announce ${this.name}`, () =>
      this.#shift(this.#rolled, (one) => (isComplete(one) ? 100 : undefined)),
    );
    await this.#untilDefinitionsAreLoaded();
  }

  drainOldPods(): Promise<void> {
    return this.traffic.drain();
  }

  async handOver(): Promise<void> {
    this.#routes.beginHandOver();
    await this.#handOverTrials();
    await this.#checkRoutes(true);
    if (this.#routes.isGuarded)
      await this.#watching(() => this.#routes.judgeAfterHandOver(this.#hasHandedOver));
  }

  recordResults(): void {
    this.checks.pass(this.name, 'routes', this.#routes.findings);
  }

  routeWatches(): Watch[] {
    return this.#routes.watches();
  }

  async #checkRoutes(isLast: boolean): Promise<void> {
    if (this.#routes.hasIngresses) await this.#watching(() => this.#routes.untilServed(isLast));
  }

  async #handOverTrials(): Promise<void> {
    const tried = this.#rolled.filter(({ service }) => service in this.#trials);
    if (tried.length === 0) return;
    this.#hasHandedOver = true;
    await this.#operation.asStep(`hand over ${this.name}`, async () => {
      await this.#watching(async () => {
        await this.#operation.waitOrThrow['application.handOver'](
          { release: this.#release, complete: [...this.traffic.standby.keys()] },
          releaseWaitOptions(this.#plan, `the Deployments of ${this.name} to adopt their new pods`),
        );
        await this.#untilReady({});
      });
      const rest = tried.filter((one) => !this.traffic.standby.has(one.service) || this.#soaksLater(one));
      await this.checks.watchFor(
        ({ checks, soaksLater }) => (soaksLater ? checks.soakSeconds : 0),
        rest.map(({ checks }) => checks),
      );
    });
  }

  goBack(): Promise<void> {
    return this.traffic.goBack(false);
  }

  shareTraffic(service: string): Promise<void> {
    this.checks.noteSharedTraffic(service);
    return this.traffic.shareEqually(service);
  }

  watches(): Watch[] {
    const others = this.#others.flatMap((checks, at): Watch[] => {
      const workload = this.#live.workloads[at];
      if (workload === undefined || checks.soakSeconds === 0) return [];
      const input = { application: this.name, workload };
      return [
        { activity: 'application.watchWorkload', input, checks, pods: `the pods of ${workload.label}` },
      ];
    });
    return [...this.#rolled.map((one) => this.#watchOf(one)), ...others];
  }

  /** With a `count` of 0, only the requests are watched. */
  #watchOf(one: RolledDeployment, count = this.#trials[one.service] ?? one.change.count): Watch {
    const { service, spec, change, checks } = one;
    const { hash, formerCount, ingress } = change;
    const { health } = servicePodSettingsOf(spec);
    const target = this.#plan.request.deployments.find((other) => other.service === service);
    // During the soak of a trial, the Deployment still has its old template.
    const hasNewTemplate = !change.keeps?.length && (!(service in this.#trials) || this.#soaksLater(one));
    const input = {
      zone: this.#plan.zone,
      service,
      templateHash: hash,
      generation: WHOLE_DEPLOYMENT,
      first: blockOfTemplate(hash),
      count,
      health:
        health.type === 'none' && ingress?.port
          ? { ...health, type: 'tcp' as const, port: ingress.port }
          : health,
      deployment: { ...deploymentNameOf(one), hash, formerCount, count: change.count },
      ...(hasNewTemplate && { images: Object.values(target?.images ?? {}) }),
      ...this.#routes.allowingForOutages(one, errorGuardOf(this.#operation, checks, this.traffic.attempt)),
    };
    const soaksLater = this.#soaksLater(one);
    return { activity: 'application.watch', input, checks, soaksLater, pods: `the new pods of ${service}` };
  }

  #soaksLater({ service, spec }: RolledDeployment): boolean {
    return service in this.#trials && spec.strategy?.keep_old_instances === false;
  }

  #watching(body: () => Promise<void>, watches?: () => Watch[]): Promise<void> {
    return this.checks.watching(`release ${this.name}`, body, watches);
  }

  /** Applies the objects, and waits until all workloads are ready and the trials have the `wanted` sizes. */
  async #start(wanted: TrialSizes): Promise<void> {
    const sizes = this.#batches.nextTrialSizes({}, wanted);
    const apply = (release: Release): Promise<void> =>
      this.#operation.waitOrThrow['application.start'](
        { release, sizes, recounts: this.traffic.recounts() },
        releaseWaitOptions(this.#plan, `the objects of ${this.name} to be applied`),
      );
    this.#trials = {};
    await apply(this.#batches.firstRelease());
    // Like Helm, run these hooks before the pods are ready, because some pods need the hooks in order to become ready.
    if (!runsHooksAfterChecks(this.#plan, this.#live)) await this.#runPostHooks();
    const untilReady = async (): Promise<void> => {
      await this.#growTrials(wanted, 0);
      for (const release of this.#batches.laterReleases()) {
        await apply(release);
        this.#trials = await this.#untilReady(this.#trials);
      }
    };
    // Without a trial, or without room for it, each new pod gets requests as soon as it is ready.
    const exposed = this.#rolled.flatMap((one) =>
      one.checks.errorThreshold === undefined ? [] : this.#watchOf(one, 0),
    );
    const watches = [...exposed, ...this.#routes.watches(true)];
    await (watches.length === 0 ? untilReady() : this.#watching(untilReady, () => watches));
  }

  #runPostHooks(): Promise<void> {
    return runHooks(this.#operation, this.#plan, this.#release, this.#live.hooks.after);
  }

  /**
   * Scales the trials up batch by batch. A trial that finds no room for a whole batch stops growing.
   *
   * @param step the step of the canaries that needs these pods
   */
  async #growTrials(wanted: TrialSizes, step?: number): Promise<void> {
    const sizes = this.#batches.nextTrialSizes(this.#trials, wanted);
    const canaries = this.#rolled
      .filter((one) => step !== undefined && step < one.checks.canary.length)
      .map(({ service }) => service);
    const trials = await this.#untilReady(sizes, canaries);
    this.#trials = trials;
    const growing = Object.entries(wanted).filter(
      ([service, size]) => trials[service] === sizes[service] && sizes[service] !== size,
    );
    if (growing.length > 0) await this.#growTrials({ ...trials, ...Object.fromEntries(growing) }, step);
  }

  #untilReady(sizes: TrialSizes, canaries: readonly string[] = []): Promise<TrialSizes> {
    return this.#operation.waitOrThrow['application.ready'](
      { release: this.#release, sizes, canaries },
      releaseWaitOptions(this.#plan, `the pods of ${this.name} to be ready`),
    );
  }

  #shift(
    some: readonly RolledDeployment[],
    percentOf: (one: RolledDeployment) => number | undefined,
  ): Promise<void> {
    return this.#watching(async () => {
      for (const service of await this.traffic.shift(some, this.#trials, percentOf))
        this.checks.noteSharedTraffic(service);
    });
  }

  #canariesAt(step: number): RolledDeployment[] {
    return this.#rolled.filter((one) => one.service in this.#trials && step < one.checks.canary.length);
  }

  #canaryAt(step: number): Canary {
    const some = this.#canariesAt(step);
    const stepOf = (one: RolledDeployment): CanaryStep => one.checks.canary[step] as CanaryStep;
    const name = some.map((one) => canaryName(one.service, stepOf(one))).join(', ');
    const run = hashPlanAndRunForQuestionId(`${this.#live.digest} ${this.traffic.attempt}`);
    return {
      services: some.map(({ checks }) => checks),
      id: `${run}-${some.map(stepOf)[0]?.percent ?? step}`,
      name,
      situation: `The new version of ${name} is serving next to the old one`,
      prepare: async () => {
        const sizes = { ...this.#trials, ...sizesOf(some, (one) => stepOf(one).count) };
        this.#routes.beginStartingPods();
        if (step > 0) await this.#watching(() => this.#growTrials(sizes, step));
        await this.#shift(some, (one) => stepOf(one).percent);
        if (this.#routes.judgesBeforeCanary) await this.#watching(() => this.#routes.judgeBeforeCanary());
      },
    };
  }

  /** Skips the rolled services, whose traffic shift has already waited for the routers to load their definitions. */
  async #untilDefinitionsAreLoaded(): Promise<void> {
    for (const { service } of this.#redefined())
      if (!this.#rolled.some((one) => one.service === service))
        await this.#operation.waitOrThrow['service.reached'](
          { service },
          releaseWaitOptions(this.#plan, `every HAProxy router to load the definition of ${service}`),
        );
  }

  #redefined(): ReleasedService[] {
    return this.#plan.services.filter(({ definition, definedAs }) => !isEqualJson(definition, definedAs));
  }

  #definitionSteps(): PlannedStep[] {
    return this.#redefined().map((one) => ({
      ...definitionStep(`${this.#plan.zone}-${one.service}`, one),
      summary: `writing the service definition of ${one.service}`,
    }));
  }
}

const sizesOf = (some: readonly RolledDeployment[], sizeOf: (one: RolledDeployment) => number): TrialSizes =>
  Object.fromEntries(
    some.filter(({ change }) => change.method === 'trial').map((one) => [one.service, sizeOf(one)]),
  );
