/** A zone as its watch sees it, for the tests of `decideRepairs`. A machine's name is also its instance id. */
import { HOUR, MINUTE } from '../../domain/durations.ts';
import {
  repairMemorySchema,
  withOutcome,
  type Repair,
  type RepairOutcome,
} from '../../domain/zone/automation/repair-attempts.ts';
import type { ZoneNow } from '../../domain/zone/automation/repair-steps.ts';
import { decideRepairs, type RepairDecision } from '../../domain/zone/automation/repairs.ts';
import { findSuspects } from '../../domain/zone/state/down-machines.ts';
import { componentHealthFromProblems, type ClusterHealth } from '../../domain/zone/state/health.ts';
import type { NodeData } from '../../domain/zone/state/node-data.ts';
import type { MachineStates } from '../../domain/zone/state/witnesses.ts';

export const NOW = Date.parse('2026-01-02T12:00:00Z');
export const ago = (ms: number): string => new Date(NOW - ms).toISOString();

/** The defaults: 2 borders, 3 directors and 9 worker nodes without data, and a border that reaches the API. */
export interface Situation extends Partial<Pick<ZoneNow, 'open' | 'windowOpensAt'>> {
  readonly size?: readonly [borders: number, directors: number, workers: number];
  /** The EC2 state of each machine that does not run. */
  readonly off?: Readonly<Record<string, string>>;
  /** The running machines that each source reports as unresponsive. */
  readonly silent?: ClusterHealth['silent'];
  /** The machines whose kubelet or API server is not ready. */
  readonly unready?: Readonly<Partial<Record<'kubelets' | 'API server', readonly string[]>>>;
  readonly lacks?: 'a border' | 'an API server';
  /** For how long each machine has been down. Default: an hour. */
  readonly downMs?: Readonly<Record<string, number>>;
  /** The data on worker nodes. `unknown` until the watch has looked it up. */
  readonly data?: Readonly<Record<string, readonly NodeData[] | 'unknown'>>;
  readonly seen?: Partial<MachineStates>;
  readonly memory?: Partial<ZoneNow['memory']>;
  readonly rules?: Partial<ZoneNow['rules']>;
}

function healthOf({ lacks, silent = {}, unready = {} }: Situation): ClusterHealth | undefined {
  if (lacks === 'a border') return undefined;
  const problems = (layer: keyof typeof unready): string[] =>
    (unready[layer] ?? []).map((machine) => `${machine}: not ready`);
  const { EC2: _, ...reports } = silent;
  return {
    layers: [
      componentHealthFromProblems('API server', problems('API server')),
      componentHealthFromProblems('kubelets', lacks ? undefined : problems('kubelets')),
    ],
    silent: reports,
  };
}

export function zoneNow(situation: Situation, now = NOW): ZoneNow {
  const { size = [2, 3, 9], off = {}, silent = {}, downMs = {}, data = {}, open = [] } = situation;
  const machines = ['border', 'director', 'worker'].flatMap((role, at) =>
    Array.from({ length: size[at]! }, (_, slot) => `${role}-${slot}`),
  );
  const seen: MachineStates = {
    active: true,
    machines: machines.length,
    names: Object.fromEntries(machines.map((machine) => [machine, machine])),
    off: Object.entries(off).map(([machine, state]) => ({ machine, instanceId: machine, state })),
    impaired: silent.EC2 ?? [],
    ...situation.seen,
  };
  const health = healthOf(situation);
  const memory = repairMemorySchema.parse(situation.memory ?? {});
  const notBack = machines.filter((machine) => memory.attempts[machine]?.restart?.result === 'no help');
  const known = machines.flatMap((machine) => {
    const held = data[machine] ?? [];
    return held === 'unknown' ? [] : [[machine, held] as const];
  });
  return {
    rules: { afterMs: 5 * MINUTE, most: 3, ...situation.rules },
    seen,
    health,
    suspects: findSuspects(seen, health, notBack).map((one) => ({
      ...one,
      since: ago(downMs[one.machine] ?? HOUR),
    })),
    data: new Map(known),
    open,
    memory,
    windowOpensAt: situation.windowOpensAt,
    now,
  };
}

export const decide = (situation: Situation, now = NOW): RepairDecision =>
  decideRepairs(zoneNow(situation, now));

/** `restart worker-1`, or `ask to replace worker-1`. */
export const textOf = ({ step, off, doubt }: Repair): string =>
  `${doubt === undefined ? '' : 'ask to '}${step} ${off.machine}`;

interface Attempt {
  readonly repair: Repair;
  /** The time since the attempt before. */
  readonly waitedMs: number;
  readonly now: number;
  readonly memory: ZoneNow['memory'];
}

/** The attempts of a watch in a zone that stays as it is, where they end with `results`. The last one has just started. */
export function attempts(situation: Situation, results: readonly RepairOutcome['result'][]): Attempt[] {
  const all: Attempt[] = [];
  let { memory, now } = zoneNow(situation);
  while (all.length <= results.length) {
    const { start, againAt } = decide({ ...situation, memory }, now);
    const [repair] = start;
    if (repair === undefined) {
      if (againAt === undefined || againAt <= now) return all;
      now = againAt;
      continue;
    }
    const result = results[all.length];
    all.push({ repair, waitedMs: now - (all.at(-1)?.now ?? NOW), now, memory });
    if (result) memory = withOutcome(memory, repair, { result, error: result }, now);
  }
  return all;
}
