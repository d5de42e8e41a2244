/** Decides when the routes of an application are checked, and which failures the plan has excused. */
import type { ReleaseWatch } from '../../../activities/service/soak.ts';
import type { LivePlan, Release } from '../../../domain/applications/release.ts';
import {
  rolledDeployments,
  routeChecksOf,
  runsHooksAfterChecks,
  type RolledDeployment,
} from '../../../domain/plans/application/checks.ts';
import { objectLabel } from '../../../domain/plans/application/plan-text.ts';
import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';
import { routeGuardOf, type RouteGuardPlan } from '../../../domain/plans/application/route-guard.ts';
import type { ServiceChecks } from '../../../domain/plans/service/checks.ts';
import type { AnnouncedOutage } from '../../../domain/services/health/route-guard.ts';
import type { Operation } from '../../runtime/operation.ts';
import type { Findings } from '../checks.ts';
import { RouteGuard } from '../route-guard.ts';
import { errorGuardOf, type Watch } from '../workload.ts';
import { deploymentNameOf } from './traffic.ts';
import { releaseWaitOptions } from './waits.ts';

/** The time that kube-proxy needs for a changed Service, and a router for a changed Ingress. */
const SERVICE_CHANGE_SECONDS = 3;

type ErrorGuard = Pick<ReleaseWatch, 'errors'>;

const labelOf = (one: RolledDeployment): string =>
  objectLabel({ ...deploymentNameOf(one), apiVersion: 'apps/v1', kind: 'Deployment' });

export class ReleaseRoutes {
  readonly judgeBesideSoak: (() => Promise<void>) | undefined;
  readonly #operation: Operation;
  readonly #plan: ReleasePlan;
  readonly #live: LivePlan;
  /** Absent if the plan does not check the routes. */
  readonly #checks: ServiceChecks | undefined;
  readonly #guard: (RouteGuardPlan & { readonly requests: RouteGuard }) | undefined;
  readonly #whyUnguarded: string | undefined;
  /** The announced outages that may not have ended yet. */
  #outages: readonly AnnouncedOutage[] = [];
  /** Whether the routes have passed since pods were last started. */
  #hasPassed = false;
  #isHandingOver = false;
  #attempt = 0;
  /** What is wrong with a route that did not work before either. */
  #unserved: string | undefined;

  constructor(operation: Operation, plan: ReleasePlan, live: LivePlan) {
    this.#operation = operation;
    this.#plan = plan;
    this.#live = live;
    this.#checks = routeChecksOf(plan, live).find(({ listed }) => !listed.some(({ skipped }) => skipped));
    const guard = live.guard ? routeGuardOf(plan, live) : undefined;
    this.#whyUnguarded =
      typeof guard === 'string' ? `their requests were not judged, because ${guard}` : undefined;
    if (typeof guard !== 'object') return;
    const requests = new RouteGuard(operation, { ...plan, service: plan.request.application }, guard.routes);
    this.#guard = { ...guard, requests };
    if (guard.waitsForHandOver) return;
    this.judgeBesideSoak = () => this.#judge(guard.soakSeconds);
  }

  async #judge(seconds: number): Promise<void> {
    const excused = rolledDeployments(this.#plan, this.#live).flatMap((one) => {
      const { errors } = errorGuardOf(this.#operation, one.checks, this.#attempt);
      return errors && this.#isExcused(one) ? { ...errors, service: one.service } : [];
    });
    await this.#guard?.requests.judge(seconds, this.#outages, excused);
    this.#hasPassed = true;
  }

  get hasIngresses(): boolean {
    return this.#checks !== undefined && this.#live.routes !== undefined;
  }

  get isGuarded(): boolean {
    return this.#guard !== undefined;
  }

  async measure(): Promise<void> {
    await this.#guard?.requests.measure();
  }

  beginAttempt(attempt: number): void {
    this.#attempt = attempt;
    [this.#hasPassed, this.#isHandingOver] = [false, false];
    this.#outages = this.#guard?.outages ?? [];
    this.#guard?.requests.forgetVerdicts();
  }

  /**
   * Workloads without a trial have been replaced before the trials get the traffic. If the routes work by then, the outages
   * of those workloads no longer excuse a trial's failures.
   */
  async endOutagesBefore(trials: readonly RolledDeployment[]): Promise<void> {
    const ofTrials = this.#outages.filter(({ label }) => trials.some((one) => labelOf(one) === label));
    if (
      trials.length > 0 &&
      ofTrials.length < this.#outages.length &&
      (await this.#guard?.requests.haveRecovered(this.#outages.filter((one) => !ofTrials.includes(one))))
    )
      this.#outages = ofTrials;
  }

  beginStartingPods(): void {
    this.#hasPassed = false;
  }

  beginHandOver(): void {
    this.#isHandingOver = true;
    if (this.#guard?.hasPartialTrial) this.beginStartingPods();
  }

  /** Waits until the routers have loaded the Ingresses, and can connect to their pods. */
  async untilServed(isLast: boolean): Promise<void> {
    const { routes = [], changes, guard } = this.#live;
    const changesPolicies = !isLast && changes.some(({ label }) => label.startsWith('NetworkPolicy '));
    const triesNewRoutes = isLast && !this.#plan.hasNoSyntheticRequests && !this.#plan.options.rollback;
    this.#unserved = await this.#operation.waitOrThrow['application.routes'](
      { routes, isLast, changesPolicies, triesNewRoutes, outages: guard?.outages },
      releaseWaitOptions(
        this.#plan,
        `the routers to serve the Ingresses of ${this.#plan.request.application}`,
      ),
    );
  }

  /** @param areOldPodsAlone whether the new pods are still starting */
  watches(areOldPodsAlone = false): Watch[] {
    const guard = this.#guard;
    const checks = this.#checks;
    if (!guard || !checks) return [];
    const mayFail =
      this.#outages.length > 0 || (guard.mayBreakOldPods && (areOldPodsAlone || guard.waitsForHandOver));
    return mayFail && !this.#hasPassed
      ? []
      : [{ activity: 'routes.watch', input: guard.requests.watch, checks, pods: 'the routes' }];
  }

  /** A canary can pause for hours, so an announced outage must have ended before. Hooks may break the old pods for longer. */
  get judgesBeforeCanary(): boolean {
    const { before, after } = this.#live.hooks;
    return this.#outages.length > 0 && before.stages + after.stages === 0;
  }

  judgeBeforeCanary(): Promise<void> {
    return this.#judge(0);
  }

  /** Keeps the error guard of a Deployment from blaming its new pods for the outage of another workload. */
  allowingForOutages(one: RolledDeployment, { errors }: ErrorGuard): ErrorGuard {
    if (errors === undefined || !this.#isExcused(one)) return errors ? { errors } : {};
    // The old pods stop during the handover, so they cannot show what another workload does to the requests then.
    return this.#isHandingOver ? {} : { errors: { ...errors, needsOldTraffic: true } };
  }

  #isExcused(one: RolledDeployment): boolean {
    return this.#outages.some(({ label }) => label !== labelOf(one));
  }

  /** @param hasHandedOver whether a trial's Services have changed since the soak */
  async judgeAfterHandOver(hasHandedOver: boolean): Promise<void> {
    const { waitsForHandOver, soakSeconds = 0 } = this.#guard ?? {};
    const forServices = hasHandedOver && this.#live.guard?.changesNetwork ? SERVICE_CHANGE_SECONDS : 0;
    await this.#judge(waitsForHandOver ? soakSeconds : Math.min(soakSeconds, forServices));
  }

  /** The last checks, if hooks have run since the handover, or the commit deletes something that the routes may need. */
  async judgeBeforeCommit(release: Release): Promise<void> {
    const { withdrawn = [], withdrawnServices: services = [] } = this.#live.guard ?? {};
    const ofKind = (kind: string) => ({ objects: withdrawn.filter((one) => one.kind === kind) });
    // The pods behind an old Ingress may need the old Services, and so may the pods that go.
    const stages = [ofKind('Ingress'), { services }, ofKind('Service')].filter(
      (stage) => Object.values(stage).flat().length > 0,
    );
    if (stages.length === 0 && runsHooksAfterChecks(this.#plan, this.#live)) await this.#judge(0);
    for (const stage of stages) {
      await this.#operation.waitOrThrow['application.withdraw'](
        { release, ...stage },
        releaseWaitOptions(this.#plan, `the objects that ${release.application} deletes to go out of use`),
      );
      if (this.hasIngresses) await this.untilServed(true);
      await this.#judge(SERVICE_CHANGE_SECONDS);
    }
  }

  get findings(): Findings {
    const result = this.#guard?.requests.result;
    const note = [this.#unserved, this.#whyUnguarded, result?.note].filter(Boolean).join('; ');
    return { ...result, ...(note && { note }) };
  }
}
