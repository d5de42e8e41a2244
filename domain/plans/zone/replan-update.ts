/** Plans the machine changes of an update again, after a repair or scaling has changed the machines while it waited. */
import { ZonewrightError } from '../../errors.ts';
import { isEqualJson } from '../../hash.ts';
import type { RemovePlan } from '../node/remove.ts';
import type { BorderFallback } from './border-fallback.ts';
import type { DirectorFallback } from './director-fallback.ts';
import { waveSections } from './replacement-waves.ts';
import { cannotContinueUpdate } from './update-assumptions.ts';
import type { PlannedMachineChange } from './update-core.ts';
import {
  dependsOnScaling,
  summarizeUpdatePlan,
  type UpdatePlan,
  type ZoneUpdatePlanSummary,
} from './update.ts';
import type { PlanPath } from '../../store/plan.ts';

/** An update's plan as it is stored. */
export interface StoredUpdatePlan extends UpdatePlan, ReturnType<typeof waveSections> {
  readonly outline: ZoneUpdatePlanSummary;
  readonly fallback?: DirectorFallback | undefined;
  readonly borderFallback?: BorderFallback | undefined;
  /** The summary after each time that the machine changes were planned again. */
  readonly revisions?: readonly ZoneUpdatePlanSummary[];
}

/** The sections that a repair does not change. Labels are missing, because they follow the nodes. */
const FIXED_SECTIONS = ['rules', 'outside', 'tags', 'settings', 'watch', 'backups', 'encryption'] as const;

/** The request for the fresh plan. Without it, a director whose replacement has just joined would be replaced again. */
export const requestForRest = <Request>(request: Request, { moves }: UpdatePlan, done = 0) => ({
  ...request,
  leavingDirectors: moves
    .slice(done)
    .flatMap(({ remove, inSlot }) => (remove?.role === 'director' && !inSlot ? [remove.machine] : [])),
});

/**
 * Replaces the rest of the approved machine changes by those of a fresh plan for the same request. Finished changes and
 * waves keep their indexes, so no section that the workflow has read changes.
 *
 * @param done the number of finished machine changes, or `undefined` if the update has changed nothing yet
 * @throws {ZonewrightError} `Declined` if the fresh plan does more than was approved
 */
export function replanUpdate(
  approved: StoredUpdatePlan,
  fresh: UpdatePlan & Pick<StoredUpdatePlan, 'fallback' | 'borderFallback'>,
  done?: number,
): StoredUpdatePlan {
  const from = done ?? 0;
  const changed = FIXED_SECTIONS.find((key) => !isEqualJson(approved[key] ?? null, fresh[key] ?? null));
  const { scaledNodes } = fresh;
  const fixed = fresh.moves.filter((move) => !scaledNodes || !dependsOnScaling(move, scaledNodes));
  const why =
    done === undefined && changed !== undefined
      ? `make other changes to "${changed}"`
      : unapprovedChange(approved.moves.slice(from), fixed);
  if (why !== undefined)
    throw new ZonewrightError(
      'Declined',
      cannotContinueUpdate(`it would have to ${why}, which was not approved, because the zone changed`),
    );
  const moves = [...approved.moves.slice(0, from), ...fresh.moves];
  const waves = [
    ...approved.waves
      .filter((wave) => wave.from < from)
      .map((wave) => ({ ...wave, to: Math.min(wave.to, from) })),
    ...fresh.waves.map((wave) => ({ from: wave.from + from, to: wave.to + from })),
  ];
  const fallback = fresh.fallback && {
    ...fresh.fallback,
    move: fresh.fallback.move + from,
    // The zone manifest may have the new settings by now.
    previous: (approved.fallback ?? fresh.fallback).previous,
  };
  const borderFallback = fresh.borderFallback && {
    ...fresh.borderFallback,
    previous: (approved.borderFallback ?? fresh.borderFallback).previous,
  };
  const rest = { moves, waves, fallback, borderFallback };
  const plan = { ...(done === undefined ? fresh : approved), hash: approved.hash, ...rest };
  const revisions = [...(approved.revisions ?? []), summarizeUpdatePlan(plan)];
  return { ...plan, ...waveSections(moves, waves), outline: approved.outline, revisions };
}

/**
 * True if a fresh plan takes the place of an update's stored plan, because pools have scaled while it waited for its approval.
 *
 * @param part what the workflow reads of the plan. Unless that is the whole summary, it would keep an outdated summary.
 */
export function supersedesStoredPlan(stored: string, fresh: object, part: PlanPath): boolean {
  const { scaledNodes, hash } = fresh as Partial<UpdatePlan>;
  return (
    scaledNodes !== undefined &&
    isEqualJson(part, ['outline']) &&
    (JSON.parse(stored) as UpdatePlan).hash === hash
  );
}

/** What a machine change does, whatever the names and addresses of its machines. */
const kindOf = ({ join, remove, inSlot, pool }: PlannedMachineChange): string =>
  JSON.stringify([join?.machine.role, join?.machine.instanceType, remove?.role, inSlot !== undefined, pool]);

const describe = ({ join, remove }: PlannedMachineChange): string =>
  remove === undefined ? `add ${join?.machine.name}` : `${join ? 'replace' : 'remove'} ${remove.machine}`;

const removes = (moves: readonly PlannedMachineChange[], { machine }: RemovePlan): boolean =>
  moves.some(({ remove }) => remove?.machine === machine);

/**
 * Each fresh change needs an approved change of the same kind. A replacement may target a different machine, because a
 * repair can have launched it with the old settings. A removal without a replacement must target a machine that the user has
 * seen.
 */
function unapprovedChange(
  approved: readonly PlannedMachineChange[],
  fresh: readonly PlannedMachineChange[],
): string | undefined {
  const unused = approved.map(kindOf);
  for (const move of fresh) {
    const at = unused.indexOf(kindOf(move));
    if (at < 0 || (!move.join && move.remove && !removes(approved, move.remove))) return describe(move);
    unused.splice(at, 1);
  }
  return undefined;
}
