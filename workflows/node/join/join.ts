/** What the stages in `node-join.ts` work on. Each subclass is a policy for machines that fail. */
import { SLOW_JOIN_MS } from '../../../domain/autoscaling/decisions.ts';
import type { NodeJoinResult } from '../../../domain/operations/node.ts';
import { requireOutput, type PlannedStep } from '../../../domain/plan.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import type { Kind } from '../../../domain/resources/index.ts';
import { machineStepIdPrefix } from '../../../domain/zone/layout/machine-names.ts';
import type { ResourceRef } from '../../../domain/zone/state/zone-manifest.ts';
import { instanceStep } from '../../../domain/zone/steps/machine-steps.ts';
import type { Operation } from '../../runtime/operation.ts';
import { applyPlan, type ApplyPlanOptions } from '../../runtime/steps.ts';
import { createManifestEditor, type ManifestEditor } from '../../shared/zone-manifest.ts';
import { allowingScaleUps } from '../allow-scale-ups.ts';

export type StageName = 'prepare' | 'launch' | 'connect' | 'register' | 'check' | 'admit';

/** History length, in events, at which an operation continues as new before it joins several nodes, or begins their next stage. */
export const MAX_HISTORY_EVENTS_BEFORE_JOIN = 300;

export interface ZoneLocation {
  readonly zone: string;
  readonly bucket: string;
}

/** The worker nodes of a new zone or of a wave share one plan, and have only the plan's hash. */
export type JoiningMachine = JoinPlan | Pick<JoinPlan, 'machine' | 'hash'>;

export type HealthCheck = (
  machine: JoiningMachine,
  wait: Operation['waitFor'],
) => Promise<NodeJoinResult['answered']>;

export interface Resources {
  /** The kinds of resources that are left to a later stage. */
  readonly except: readonly Kind[];
}

export abstract class Join {
  readonly operation: Operation;
  readonly location: ZoneLocation;
  /** The resources that the machines use, and those that have been created for them. */
  readonly refs: Map<string, ResourceRef>;
  nextStage: StageName;
  #ledger: ManifestEditor | undefined;

  constructor(
    operation: Operation,
    location: ZoneLocation,
    refs: Iterable<readonly [string, ResourceRef]>,
    nextStage: StageName,
  ) {
    this.operation = operation;
    this.location = location;
    this.refs = new Map(refs);
    this.nextStage = nextStage;
  }

  /** The machines that have not been given up. */
  abstract get machines(): readonly JoiningMachine[];
  /** Every step that the join may still run. */
  protected abstract get steps(): readonly PlannedStep[];
  abstract launch(): Promise<void>;
  /** Creates resources that do not depend on a machine's health. */
  abstract createForAll(resources: Resources): Promise<void>;
  /** Creates resources that wait for their machine. */
  abstract createForEach(resources: Resources): Promise<void>;
  abstract checkEach(check: HealthCheck): Promise<void>;

  /** Each run of the operation claims the zone manifest before its first change. */
  async enter(stage: StageName): Promise<void> {
    this.nextStage = stage;
    if (stage === 'prepare' || this.#ledger) return;
    this.#ledger = createManifestEditor(this.operation, this.location, this.steps);
    await this.#ledger.hold();
  }

  /** A scale-up chooses names that are not in the zone manifest, so it must wait until these machines are. */
  runStage(stage: () => Promise<void>): Promise<void> {
    const { machines, nextStage } = this;
    if (nextStage === 'prepare' || machines[0]?.machine.role !== 'worker') return stage();
    const isSafe = (): boolean =>
      nextStage !== 'launch' ||
      this.names().every((name) => this.ledger.hasRecorded(machineStepIdPrefix(name)));
    return allowingScaleUps(this.operation, { afterMs: SLOW_JOIN_MS, isSafe }, stage);
  }

  get ledger(): ManifestEditor {
    return this.#ledger!;
  }

  names(): string[] {
    return this.machines.map(({ machine }) => machine.name);
  }

  /** Describes the first machine. */
  result(): NodeJoinResult {
    const { name: machine, privateIp } = this.machines[0]!.machine;
    const instanceId = requireOutput(this.refs, instanceStep(machine));
    return { zone: this.location.zone, machine, instanceId, privateIp };
  }

  /** Skips the steps that have run. */
  protected async create(
    steps: readonly PlannedStep[],
    { except }: Resources,
    options: ApplyPlanOptions = {},
  ): Promise<void> {
    const due = steps.filter(({ kind }) => !except.includes(kind));
    const made = await applyPlan(this.operation, due, { ledger: this.ledger, refs: this.refs, ...options });
    for (const [step, ref] of made) this.refs.set(step, ref);
  }
}
