/** Starts, shifts and stops the numbered instances of a service, whose versions are StatefulSets. */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { rollChecksOf, type RollPlan } from '../../domain/plans/service/roll.ts';
import type { SurgeStep } from '../../domain/plans/service/rollout-settings.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { numberedCanaryText } from './canary.ts';
import {
  drainAndStopServiceInstances,
  registeredCount,
  statusOf,
  withoutInstances,
  type Found,
} from './instances.ts';
import { addInstancesStep, deregistrationSteps, stepsForNewServiceGeneration } from './steps.ts';
import { RollTraffic } from './traffic.ts';
import { serviceWaitOptions, waitUntilInstancesDrained, waitUntilInstancesRegistered } from './waits.ts';
import type { ServiceChecks } from '../../domain/plans/service/checks.ts';
import { inParallel } from '../runtime/parallel.ts';
import { publishedRoute } from '../../domain/services/health/route-guard.ts';
import { RolloutChecks } from './checks.ts';
import { RouteGuard } from './route-guard.ts';
import type { ServicesRecorder } from './record.ts';
import { remainingDrainSeconds, type Canary, type Watch, type Workload } from './workload.ts';

type TryCanary = (canary: Canary) => Promise<void>;

export class StatefulSetRoll implements Workload {
  readonly planned: readonly [ServiceChecks];
  readonly hasSoak: boolean;
  readonly judgeRoutes: (() => Promise<void>) | undefined;
  readonly checks: RolloutChecks;
  /** The old instances that keep running until the commit. */
  readonly standby: readonly Generation[];
  /** The starts and stops that come before the traffic moves. */
  readonly #stages: readonly SurgeStep[];
  /** The routers whose connections were still open at the drain timeout. */
  readonly cut: string[] = [];
  readonly #operation: Operation;
  readonly #plan: RollPlan;
  readonly #recorder: ServicesRecorder;
  readonly #traffic: RollTraffic;
  readonly #routes: RouteGuard | undefined;
  readonly #hasKubernetesService: boolean;
  #generations: Found;
  /** How many new instances have become healthy. */
  #started = 0;

  constructor(operation: Operation, plan: RollPlan, found: ServiceDescription, recorder: ServicesRecorder) {
    const { old, next, spec, definition } = plan;
    const moves = plan.moves ?? [{ start: next.count }, ...(old.length === 0 ? [] : [{ stop: old }])];
    const last = moves.at(-1);
    this.standby = last && 'stop' in last && spec.strategy?.keep_old_instances !== false ? last.stop : [];
    this.#stages = this.standby.length === 0 ? moves : moves.slice(0, -1);
    this.#operation = operation;
    this.#plan = plan;
    this.#recorder = recorder;
    this.planned = [rollChecksOf(plan)];
    this.checks = new RolloutChecks(operation, plan, this);
    const [{ soakSeconds, errorThreshold }] = this.planned;
    // Without a soak time, the error guard still needs one reading.
    this.hasSoak = soakSeconds > 0 || errorThreshold !== undefined;
    const routes = routeGuardOf(operation, plan, found, errorThreshold);
    this.#routes = routes;
    this.judgeRoutes = routes && (() => routes.judge(soakSeconds));
    this.#traffic = new RollTraffic(operation, plan);
    this.#generations = found.generations;
    this.#hasKubernetesService = found.hasKubernetesService === true || definition.workerPort !== undefined;
  }

  get name(): string {
    return this.#newInstances();
  }

  run<T>(steps: () => Promise<T>): Promise<T> {
    const routes = this.#routes;
    return this.checks.returningTrafficOnFailure(routes ? () => routes.measure().then(steps) : steps);
  }

  attempt<T>(step: string, body: () => Promise<T>): Promise<T> {
    return this.#operation.askOnFailure(step, () =>
      this.checks.returningTrafficOnFailure(async () => {
        await this.#traffic.resume(this.#started);
        return body();
      }),
    );
  }

  async together(steps: () => Promise<void>): Promise<void> {
    return steps();
  }

  /** Usually one stage starts all new instances. Without room for both versions, starts and stops alternate. */
  async startPods(tryCanary: TryCanary): Promise<void> {
    for (const [index, stage] of this.#stages.entries()) {
      const move = this.#plan.moves && index + 1;
      const finished =
        'start' in stage
          ? this.#startNewInstances(stage.start, move, tryCanary)
          : this.#stopOldInstances(stage.stop, move);
      await (index === 0 ? inParallel(finished, this.#recorder.beginRoll(this.#plan)) : finished);
    }
  }

  /** Starts instances in batches until `to` of them are healthy, and pauses at each step of the canary. */
  async #startNewInstances(to: number, move: number | undefined, tryCanary: TryCanary): Promise<void> {
    const operation = this.#operation;
    const plan = this.#plan;
    const from = this.#started;
    const { service, next } = plan;
    const [{ canary }] = this.planned;
    const more = { ...next, first: next.first + from, count: to - from };
    const text = formatServiceInstanceRange(service, more);
    const counts = new Set([...plan.batches, ...canary.map(({ count }) => count), to]);
    await operation.asStep(`start ${text}`, async () => {
      // Count only old instances: new ones may become unhealthy, and a rollback removes them.
      const kept = registeredCount(
        this.#generations.filter(({ generation }) => generation !== next.generation),
      );
      if (from === 0) await this.#traffic.prepare(stepsForNewServiceGeneration(plan, kept));
      else await applyPlan(operation, [addInstancesStep(plan, more, kept, move)]);
      for (const count of [...counts].filter((one) => one > from && one <= to).toSorted((a, b) => a - b)) {
        await this.#grow(count);
        for (const step of canary.filter((one) => one.count === count))
          await tryCanary({
            ...numberedCanaryText(plan, step),
            services: this.planned,
            prepare: () => this.#shift(step.percent),
          });
      }
    });
    if (to === next.count && this.standby.length > 0) return;
    const { generations } = await operation.asStep(`announce ${text}`, () =>
      waitUntilInstancesRegistered(
        operation,
        plan,
        { service, ...next, count: to },
        to - this.#traffic.absent,
      ),
    );
    this.#generations = generations;
  }

  async #grow(count: number): Promise<void> {
    const { service, next, shape } = this.#plan;
    const what = `${this.#newInstances(count)} to run and be healthy`;
    const batch = { service, generation: next.generation, first: next.first, count, health: shape.health };
    const options = {
      ...serviceWaitOptions(this.#plan, what),
      summary: `starting ${this.#newInstances(count)}`,
    };
    const input = { ...batch, ...(this.#plan.options.rollback && { despiteDeadNodes: true }) };
    const grown = await this.checks.watching(
      what,
      () => this.#operation.waitOrThrow['service.grow'](input, options),
      () => this.watches(0),
    );
    this.#traffic.absent = grown?.absent ?? 0;
    this.#started = count;
  }

  /** Stops old instances before the commit, to make room or because they must not linger. */
  async #stopOldInstances(going: readonly Generation[], move: number | undefined): Promise<void> {
    const plan = this.#plan;
    const found = this.#generations;
    if (this.#started > 0 && !plan.options.rollback) await this.checks.watchFor(() => 0);
    // From here on, the old instances could not serve the share that the canary has left them.
    if (plan.canary?.steps && this.#traffic.areOldComplete) await this.#shift(undefined);
    this.#traffic.areOldComplete = false;
    this.#generations = withoutInstances(found, going);
    // A rollback does not count on the instances of the version that it replaces.
    const reliable = plan.options.rollback ? this.#started - this.#traffic.absent : Infinity;
    const keep = Math.min(plan.least, registeredCount(this.#generations), reliable);
    const retirement = { going, keep, drainSeconds: plan.drainSeconds, found, move };
    this.cut.push(...(await drainAndStopServiceInstances(this.#operation, plan, retirement)));
  }

  async shiftTraffic(): Promise<void> {
    if (this.standby.length === 0) return;
    await this.#operation.asStep(`announce ${this.#newInstances()}`, async () => {
      await this.#shift(100);
      if (!this.#hasKubernetesService) return;
      const steps = deregistrationSteps(this.#plan, statusOf(this.standby, this.#generations), 1);
      await this.#traffic.deregister(steps);
    });
  }

  #shift(percent: number | undefined): Promise<void> {
    return this.checks.watching(`move traffic to ${this.#newInstances()}`, () =>
      this.#traffic.shift(percent, this.#started),
    );
  }

  async drainOldPods(): Promise<void> {
    if (this.standby.length === 0) return;
    const operation = this.#operation;
    const plan = this.#plan;
    const step = `withdraw and drain ${this.standby.map((one) => formatServiceInstanceRange(plan.service, one)).join(', ')}`;
    const drain = (): Promise<readonly string[]> => {
      const seconds = remainingDrainSeconds(plan.drainSeconds, this.#traffic.shiftedAt);
      return waitUntilInstancesDrained(operation, plan, this.standby, seconds, operation.waitOrThrow);
    };
    this.cut.push(...(await operation.asStep(step, () => this.checks.watching(step, drain))));
  }

  /** The service's only route has the requests of its new instances, and the synthetic ones besides. */
  recordResults(): void {
    const result = this.#routes?.result;
    if (result) this.checks.pass(this.#plan.service, 'error guard', result);
  }

  goBack(): Promise<void> {
    return this.#traffic.goBack();
  }

  /** With a `count` of 0, only the requests are watched. */
  watches(count = this.#started): Watch[] {
    const { zone, service, next, shape } = this.#plan;
    const [checks] = this.planned;
    if (count === 0 && checks.errorThreshold === undefined) return [];
    const { generation, first } = next;
    const input = { zone, service, generation, first, count, health: shape.health, ...this.#traffic.guard };
    return [{ activity: 'service.watch', input, checks, pods: this.#newInstances(count) }];
  }

  #newInstances(count = this.#started): string {
    return formatServiceInstanceRange(this.#plan.service, { ...this.#plan.next, count });
  }
}

function routeGuardOf(
  operation: Operation,
  plan: RollPlan,
  { definition }: ServiceDescription,
  threshold: number | undefined,
): RouteGuard | undefined {
  const wasPublished = (definition?.scheme ?? 'tcp') !== 'tcp';
  if (threshold === undefined || !wasPublished) return undefined;
  const route = { ...publishedRoute(plan.service), threshold };
  const routes = [
    plan.spec.strategy?.synthetic_requests === false
      ? { ...route, getsNoSyntheticRequests: true as const }
      : route,
  ];
  return new RouteGuard(operation, plan, routes);
}
