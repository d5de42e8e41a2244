import type { NodeJoinResult } from '../../../domain/operations/node.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import type { ResourceRef } from '../../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../../runtime/operation.ts';
import {
  Join,
  type HealthCheck,
  type JoiningMachine,
  type Resources,
  type StageName,
  type ZoneLocation,
} from './join.ts';

export interface ApprovedMachines {
  readonly machines: readonly JoiningMachine[];
  readonly steps: readonly PlannedStep[];
  readonly refs: Iterable<readonly [string, ResourceRef]>;
  /** Default: the first stage. */
  readonly nextStage?: StageName;
}

/** The user has approved these machines in these availability zones, so a failure goes to the operation's failure policy. */
export class EveryMachineMustJoin extends Join {
  readonly machines: readonly JoiningMachine[];
  protected readonly steps: readonly PlannedStep[];
  /** The health checks that have begun. After a failure, some may still be ending. */
  checks: readonly Promise<unknown>[] = [];
  #answered: NodeJoinResult['answered'];

  constructor(operation: Operation, location: ZoneLocation, approved: ApprovedMachines) {
    super(operation, location, approved.refs, approved.nextStage ?? 'prepare');
    this.machines = approved.machines;
    this.steps = approved.steps;
  }

  static ofPlans(
    operation: Operation,
    location: ZoneLocation,
    plans: readonly JoinPlan[],
  ): EveryMachineMustJoin {
    const steps = plans.flatMap((one) => one.steps);
    const refs = plans.flatMap(({ uses }) => Object.entries(uses));
    return new EveryMachineMustJoin(operation, location, { machines: plans, steps, refs });
  }

  /** No machine is left behind, so the steps of `connect` and `register` can begin as soon as their dependencies allow. */
  launch(): Promise<void> {
    return this.createForAll({ except: ['node-admission'] });
  }

  createForAll(resources: Resources): Promise<void> {
    return this.create(this.steps, resources);
  }

  createForEach(resources: Resources): Promise<void> {
    return this.create(this.steps, resources);
  }

  async checkEach(check: HealthCheck): Promise<void> {
    const { operation, machines } = this;
    if (machines.length === 1) this.#answered = await check(machines[0]!, operation.waitFor);
    else
      await operation.runConcurrently(() =>
        Promise.all((this.checks = machines.map((machine) => check(machine, operation.waitFor)))),
      );
  }

  override result(): NodeJoinResult {
    return { ...super.result(), ...(this.#answered && { answered: this.#answered }) };
  }
}
