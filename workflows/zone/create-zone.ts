import { ApplicationFailure, patched } from '@temporalio/workflow';
import { operations } from '../../domain/operations.ts';
import { dependenciesOf, mustRef, type PlannedStep, type Refs } from '../../domain/plan.ts';
import type { ZonePlan } from '../../domain/zone/plan.ts';
import { manifestKey } from '../../domain/zone/manifest.ts';
import { approve } from '../frame/approval.ts';
import { manifestWriter } from '../manifest/manifest.ts';
import type { Operation } from '../frame/operation.ts';
import { planned } from '../frame/plan.ts';
import { runOperation } from '../frame/run-operation.ts';
import { applyPlan } from '../frame/steps.ts';
import { deepHealth, delegated } from './gates.ts';

export interface CreateZoneResult {
  readonly zone: string;
  readonly domain: string;
  readonly manifestKey: string;
  /** Elastic IPs of the borders. */
  readonly borders: readonly string[];
  /** What a pod answered at the end: the proof. */
  readonly answered: { readonly pod: string; readonly node: string; readonly address: string };
}

/** Creates a zone from its plan. Nothing changes before the plan is approved; the manifest grows with the work. */
export const createZone = (raw: unknown): Promise<CreateZoneResult> =>
  runOperation(operations.CreateZone, raw, async (operation, input) => {
    const plan = await planned(operation, 'CreateZone', input);
    // Nobody is asked to approve what cannot be.
    await refuseOtherAccount(operation, plan);
    if (patched(WRITES_FIRST)) await mustBeWritable(operation, plan);
    await approve(operation, plan.hash, `create zone ${plan.domain}`);
    const manifest = manifestWriter(operation, input);
    await manifest.open();
    const { ground, machines } = stages(plan.steps);
    const below = await applyPlan(operation, ground, { ledger: manifest, inRuns: true });
    await delegated(operation, plan, below);
    const refs = await applyPlan(operation, machines, { refs: below, ledger: manifest, inRuns: true });
    const answered = await deepHealth(operation, plan, refs);
    await manifest.close('active');
    const { selfReplace } = input.spec;
    if (selfReplace !== undefined) {
      const watched = { zone: plan.zone, selfReplace, approvedBy: input.actor };
      await operation.pastReturn(`${plan.zone} is active`, () =>
        operation.mustAct('zone.watched', watched, 'beginning its watch'),
      );
    }
    return {
      zone: plan.zone,
      domain: plan.domain,
      manifestKey: manifestKey(plan.zone),
      borders: publicAddresses(plan, refs),
      answered,
    };
  });

/** Creations that began before learn it when they begin the manifest. */
const WRITES_FIRST = 'create-looks-whether-it-may-write';

const mustBeWritable = async (operation: Operation, { bucket, zone }: ZonePlan): Promise<void> => {
  const name = { bucket, key: manifestKey(zone) };
  const summary = `looking whether "${name.key}" can be written`;
  await operation.asStep(
    'checks/manifest',
    () => operation.look('manifest.writable', name, summary),
    summary,
  );
};

/** Credentials that moved to another account since the plan was made would build the zone there. */
async function refuseOtherAccount(operation: Operation, plan: ZonePlan): Promise<void> {
  const summary = 'looking whose account this is';
  const { accountId } = await operation.asStep(
    'checks/account',
    () => operation.look('account.identity', {}, summary),
    summary,
  );
  if (accountId === plan.accountId) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot create zone ${plan.domain}: it is planned for account ${plan.accountId}, the worker's credentials are of ${accountId}`,
    'CloudRefused',
  );
}

/**
 * The zone's name must resolve before anything boots in it, so machines and what needs them come second. Which those
 * are follows from the plan.
 */
export function stages(steps: readonly PlannedStep[]): { ground: PlannedStep[]; machines: PlannedStep[] } {
  const late = new Set<string>(steps.filter(({ kind }) => kind === 'instance').map(({ step }) => step));
  for (let before = -1; before !== late.size;) {
    before = late.size;
    for (const step of steps)
      if (dependenciesOf(step).some((needed) => late.has(needed))) late.add(step.step);
  }
  return {
    ground: steps.filter((step) => !late.has(step.step)),
    machines: steps.filter((step) => late.has(step.step)),
  };
}

const publicAddresses = ({ gates }: ZonePlan, refs: Refs): string[] =>
  gates
    .flatMap((gate) => (gate.gate === 'health' ? Object.values(gate.publicNames) : []))
    .map((step) => mustRef(refs, step, 'publicIp'));
