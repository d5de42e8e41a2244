/** Decides from the whole zone, as it is now, which operations the zone watch starts and which it withdraws. */
import { DAY, formatDuration, MINUTE } from '../../durations.ts';
import { isDown, roleOf, UNREGISTERED_STATE } from '../state/down-machines.ts';
import { NO_INSTANCE_STATE, VACANT_STATE, type DownMachine } from '../state/witnesses.ts';
import {
  attemptsOf,
  QUESTION_BETWEEN_STARTS_MS,
  RESTART_MEMORY_MS,
  withinADay,
  type Repair,
} from './repair-attempts.ts';
import { hasApi, nextRepairStep, nextRetirementStep, type Wait, type ZoneNow } from './repair-steps.ts';
import type { PlannedRetirement } from './watch.ts';

export interface RepairDecision {
  readonly start: readonly Repair[];
  /** The open operations that the zone no longer needs. One that has begun its work finishes it. */
  readonly withdraw: readonly Repair[];
  /** The worker nodes whose data has to be looked up before they can be decided on. */
  readonly lookUp: readonly DownMachine[];
  readonly retirements: readonly PlannedRetirement[];
  /** What happens next about the most important machine. */
  readonly because?: string | undefined;
  /** When to decide again even if nothing changes. */
  readonly againAt?: number | undefined;
}

/** Every other repair needs a border, and a worker node needs the directors. */
const ROLE_ORDER = ['border', 'director', 'worker'];

/** The most questions that are open for one role, and the most nodes whose data is looked up at once. */
const MAX_AT_ONCE = 3;

const isRepair = (next: Repair | Wait): next is Repair => 'step' in next;

/** An empty slot can wait for capacity for days. */
const rankOf = (off: DownMachine): number =>
  2 * ROLE_ORDER.indexOf(roleOf(off)) + Number([NO_INSTANCE_STATE, VACANT_STATE].includes(off.state));

/** A new border that only lacks its registration does not recover by itself, and registering it can do no harm. */
const patienceFor = ({ state }: DownMachine, afterMs: number): number =>
  state === UNREGISTERED_STATE ? Math.min(afterMs, MINUTE) : afterMs;

const keyOf = ({ off, step, doubt, facts }: Repair): string =>
  JSON.stringify([
    off.instanceId,
    step,
    facts.deletes === undefined,
    doubt ? 'asks' : facts.isNeeded,
    facts.isRetirement,
  ]);

export function decideRepairs(zone: ZoneNow): RepairDecision {
  const { rules, open, memory, now } = zone;
  const down = zone.suspects
    .filter(isDown)
    .toSorted((a, b) => rankOf(a) - rankOf(b) || a.since.localeCompare(b.since));
  // A machine may seem to be up for a moment during a repair that then fails. It does not get the full time again.
  const dueAt = (off: DownMachine): number =>
    attemptsOf(memory, off).error === undefined ? Date.parse(off.since) + patienceFor(off, rules.afterMs) : 0;
  const retirements = planRetirements(zone);
  const next = [
    ...down.map((off): Repair | Wait =>
      dueAt(off) > now
        ? {
            off,
            because: `${off.machine} is repaired once it has been down for ${formatDuration(patienceFor(off, rules.afterMs))}`,
          }
        : nextRepairStep(zone, off),
    ),
    ...(down.length === 0 ? dueRetirements(zone, retirements) : []),
  ];
  const wanted = next.filter(isRepair);
  const readyAt = ({ off, doubt, facts }: Repair): number => {
    const { nextAt, nextQuestionAt, nextRetirementAt } = attemptsOf(memory, off);
    return doubt ? nextQuestionAt : Math.max(nextAt, facts.isRetirement ? nextRetirementAt : 0);
  };
  const start: Repair[] = [];
  for (const repair of wanted)
    if (readyAt(repair) <= now && hasRoom(repair, [...open, ...start])) start.push(repair);
  const times = [
    ...down.map(dueAt),
    ...wanted.map(readyAt),
    ...retirements.map(({ startsAt }) => Date.parse(startsAt)),
    ...Object.values(memory.attempts).flatMap(({ restart }) =>
      [QUESTION_BETWEEN_STARTS_MS, RESTART_MEMORY_MS].map((ms) => (restart?.at ?? 0) + ms),
    ),
    ...[...memory.done, ...memory.retired].map((at) => Date.parse(at) + DAY),
  ].filter((at) => at > now);
  return {
    start,
    withdraw: open.filter((one) => !wanted.some((other) => keyOf(other) === keyOf(one))),
    lookUp: next.flatMap((one) => ('needsData' in one ? one.off : [])).slice(0, MAX_AT_ONCE),
    retirements,
    because: reasonOf(zone, next, [...open, ...start]),
    againAt: times.length === 0 ? undefined : Math.min(...times),
  };
}

/**
 * One machine of each role is replaced at a time, one is restarted, and one machine of the zone is retired. A restart does
 * not wait for a replacement, which may need the quorum that the restart brings back. Questions hold up nothing.
 */
function hasRoom(repair: Repair, running: readonly Repair[]): boolean {
  if (running.some(({ off }) => off.machine === repair.off.machine)) return false;
  const queueOf = ({ off, step, doubt, facts }: Repair): string =>
    JSON.stringify([facts.isRetirement ?? [roleOf(off), step === 'restart'], doubt !== undefined]);
  const { length } = running.filter((one) => queueOf(one) === queueOf(repair));
  return length < (repair.doubt === undefined ? 1 : MAX_AT_ONCE);
}

const PROGRESS: Readonly<Record<Repair['step'], string>> = {
  restart: 'is being restarted',
  replace: 'is being replaced',
  register: 'is being registered in service discovery',
  rejoin: 'is being joined again',
  restore: 'is being restored from a backup',
};

function reasonOf(
  { suspects }: ZoneNow,
  next: readonly (Repair | Wait)[],
  running: readonly Repair[],
): string | undefined {
  const working = running.find(({ doubt }) => doubt === undefined);
  if (working) return `${working.off.machine} ${PROGRESS[working.step]}`;
  const [first] = next;
  if (first === undefined)
    return suspects.length === 0
      ? undefined
      : 'a running machine is repaired only if two sources report it as unresponsive';
  if (!isRepair(first)) return first.because;
  return first.doubt === undefined
    ? `the repair of ${first.off.machine} is tried again`
    : `the repair of ${first.off.machine} needs an approval, because ${first.doubt}`;
}

/** Each retirement starts in the next maintenance window, or else on its last day: earlier, if the daily limit requires that. */
function planRetirements({ seen, rules, windowOpensAt = Infinity }: ZoneNow): PlannedRetirement[] {
  const byDate = (seen.retiring ?? [])
    .map(({ machine, instanceId, at = new Date(0).toISOString() }) => ({ machine, instanceId, at }))
    .toSorted((a, b) => a.at.localeCompare(b.at));
  const lastDay = (index: number): number =>
    index < byDate.length
      ? Math.min(Date.parse(byDate[index]!.at), lastDay(index + rules.most)) - DAY
      : Infinity;
  return byDate.map((one, index) => ({
    ...one,
    startsAt: new Date(Math.min(windowOpensAt, lastDay(index))).toISOString(),
  }));
}

function dueRetirements(zone: ZoneNow, retirements: readonly PlannedRetirement[]): (Repair | Wait)[] {
  const { seen, memory, rules, now } = zone;
  const hasBudget = withinADay(memory.retired, now).length < rules.most;
  return retirements
    .filter(({ startsAt }) => Date.parse(startsAt) <= now)
    .map(({ machine, instanceId, startsAt: since }) => {
      const off = { machine, instanceId, since, state: seen.retiring?.[0]?.state ?? '' };
      if (!hasApi(zone)) return { off, because: `${machine} is retired once the zone answers` };
      if (hasBudget || attemptsOf(memory, off).isCounted) return nextRetirementStep(zone, off);
      return {
        off,
        because: `${machine} is retired later, because the daily limit of retirements is reached`,
      };
    });
}
