/** Runs a scenario's phases under one kind of disturbance, and compares the outcome with an undisturbed run. */
import type { FaultInput } from '../../../sandbox/aws/proxy/faults.ts';
import { differences, SURPLUS, maskRunSpecific } from './end-state.ts';
import type { Laboratory } from './laboratory.ts';
import { resetAccount } from './reset-account.ts';
import { runPhase, type Disturb, type Ended, type Phase } from './run.ts';
import { SCENARIO, type Prepare } from './scenarios.ts';
import type { Variant } from './variants.ts';
import { Workers } from './workers.ts';
import { waitForOldDirector, zoneState } from './zone-state.ts';

export interface Mode {
  readonly variant?: Variant;
  /** Armed at the beginning of the nth phase. */
  readonly faults?: (phase: number) => readonly FaultInput[];
  readonly disturb?: (phase: number, worker: Workers) => Disturb;
  readonly phases?: readonly (readonly Prepare[])[];
  /** An existing zone whose internal state is compared too. Default: the run starts from an empty account. */
  readonly zone?: string;
}

let runs = 0;
/** Returns a name for a run that is unique across processes. */
export const nextRun = (): string => `${process.pid}-${++runs}`;

/** Stops after the first phase in which an operation fails. */
export async function runScenario(lab: Laboratory, mode: Mode = {}): Promise<readonly Phase[]> {
  const { variant, faults, disturb, phases = SCENARIO, zone } = mode;
  if (zone === undefined) await withWorker('plain', () => resetAccount(lab));
  return withWorker(variant, async (worker) => {
    const baseline = await lab.front.inventory();
    const initialZoneState = zone === undefined ? [] : await zoneState(lab, zone);
    const done: Phase[] = [];
    const run = nextRun();
    for (const [n, prepares] of phases.entries()) {
      const starts = await Promise.all(prepares.map((prepare) => prepare(lab, run)));
      await lab.front.fault(faults?.(n) ?? []);
      const phase = await runPhase(lab, starts, baseline, disturb?.(n, worker));
      await lab.front.clearFaults();
      const own = starts.flatMap((start) => start.own);
      if (zone !== undefined) await waitForOldDirector(zone, phase.ended);
      const changed =
        zone === undefined ? [] : differences(initialZoneState, await zoneState(lab, zone, own));
      done.push({ ...phase, endState: [...phase.endState, ...changed] });
      if (phase.ended.some(({ failure }) => failure !== undefined)) break;
    }
    return done;
  });
}

export async function withWorker<T>(
  variant: Variant | undefined,
  body: (worker: Workers) => Promise<T>,
  timeouts = {},
): Promise<T> {
  const worker = new Workers(variant, timeouts);
  await worker.start();
  try {
    return await body(worker);
  } finally {
    await worker.stop();
  }
}

/** Lists the differences between a disturbed run and an undisturbed one, one per line. */
export function problems(expected: readonly Phase[], actual: readonly Phase[]): string[] {
  return actual.flatMap(({ ended, endState }, n) => {
    const failed = ended.some(({ failure }) => failure !== undefined);
    const different = differences(expected[n]?.endState ?? [], endState);
    return [
      ...ended.flatMap((one, m) => problemsOf(expected[n]?.ended[m], one)),
      // Resources are expected to be missing after a failed operation.
      ...different.filter((line) => !failed || line.startsWith(SURPLUS)),
    ];
  });
}

function problemsOf(expected: Ended | undefined, { type, failure, result, record }: Ended): string[] {
  if (failure !== undefined) return [`${type} failed: ${failure}`];
  const compare = (what: string, before = '', now = '') =>
    before === now ? [] : [`${type} ended with ${what} ${now}, undisturbed with ${before}`];
  return [
    ...compare('result', expected?.result, result),
    ...compare('outcome', expected?.record?.outcome, record?.outcome),
    ...compare('steps', stepsOf(expected), stepsOf({ record })),
  ];
}

/** Lists steps and their states, sorted because they finish in a different order in each run. */
const stepsOf = (ended: Pick<Ended, 'record'> | undefined): string =>
  (ended?.record?.steps ?? [])
    .map(({ step, state }) => maskRunSpecific(`${step} ${state}`))
    .toSorted()
    .join(', ');
