import { ApplicationFailure, patched } from '@temporalio/workflow';
import { operations, type InputOf } from '../../domain/operations.ts';
import { dependenciesOf, mustRef, type PlannedStep, type Refs } from '../../domain/plan.ts';
import type { ZonePlan } from '../../domain/zone/plan.ts';
import { manifestKey, type PartRef } from '../../domain/zone/manifest.ts';
import { approve } from '../frame/approval.ts';
import { manifestWriter } from '../manifest/manifest.ts';
import type { Operation } from '../frame/operation.ts';
import { outlined, partAt, planned } from '../frame/plan.ts';
import { runOperation } from '../frame/run-operation.ts';
import { applyPlan } from '../frame/steps.ts';
import { deepHealth, delegated } from './gates.ts';
import { FIRST_WORKERS, hasWaves, WAVE, type Later } from '../../domain/zone/waves.ts';
import { goOn, sumUp } from '../frame/runs.ts';
import { BEFORE_WAVE, joinWave } from '../manifest/joins.ts';

export interface CreateZoneResult {
  readonly zone: string;
  readonly domain: string;
  readonly manifestKey: string;
  /** Elastic IPs of the borders. */
  readonly borders: readonly string[];
  /** What a pod answered at the end: the proof. */
  readonly answered: { readonly pod: string; readonly node: string; readonly address: string };
}

type Input = InputOf<'CreateZone'>;

/** A zone that is active, and how far the workers are that join it then. */
interface Active {
  readonly result: CreateZoneResult;
  readonly hash: string;
  readonly waves: number;
  readonly done: number;
  readonly uses: Readonly<Record<string, PartRef>>;
}

/** Creates a zone from its plan. Nothing changes before the plan is approved; the manifest grows with the work. */
export const createZone = (raw: unknown): Promise<CreateZoneResult> =>
  runOperation(operations.CreateZone, raw, async (operation, input) => {
    const left = operation.left as { readonly active?: Active } | undefined;
    const active = left?.active ?? (await makeActive(operation, input));
    const { result, hash, waves, done, uses } = active;
    const place = { zone: result.zone, bucket: input.facts.bucket };
    for (let at = done; at < waves; at++) {
      const workers = `${FIRST_WORKERS + at * WAVE} workers ("zonewright zone update" adds the others)`;
      const stays = `${place.zone} is active with ${workers}`;
      if (at === 0) operation.keep(stays);
      sumUp(operation, stays);
      await goOn(operation, { active: { ...active, done: at } }, BEFORE_WAVE);
      const wave = await partAt(operation, 'CreateZone', 'waves', at);
      await joinWave(operation, place, { ...wave, hash }, new Map(Object.entries(uses)));
    }
    return result;
  });

async function makeActive(operation: Operation, input: Input): Promise<Active> {
  const plan: ZonePlan & { readonly later?: Later } = hasWaves(input.spec)
    ? await outlined(operation, 'CreateZone', input)
    : await planned(operation, 'CreateZone', input);
  const { zone, domain, hash, later = { waves: 0, needs: [] } } = plan;
  // Nobody is asked to approve what cannot be.
  await refuseOtherAccount(operation, plan);
  if (patched(WRITES_FIRST)) await mustBeWritable(operation, plan);
  await approve(operation, hash, `create zone ${domain}`);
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
    const watched = { zone, selfReplace, approvedBy: input.actor };
    await operation.pastReturn(`${zone} is active`, () =>
      operation.mustAct('zone.watched', watched, 'beginning its watch'),
    );
  }
  const borders = publicAddresses(plan, refs);
  const result = { zone, domain, manifestKey: manifestKey(zone), borders, answered };
  const uses = Object.fromEntries([...refs].filter(([step]) => later.needs.includes(step)));
  return { result, hash, waves: later.waves, done: 0, uses };
}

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
