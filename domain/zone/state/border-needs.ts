/**
 * What each operation needs from the borders of its zone. Requests and planning activities check it before anything changes.
 * test/decisions/server.ts and test/domain/border-needs.test.ts compare it with what the workflows schedule.
 */
import { ZonewrightError } from '../../errors.ts';
import type { OperationType } from '../../operations.ts';
import { handlers, isOlder } from './border-activities.ts';
import { parseMachineName } from '../layout/machine-names.ts';
import type { ZoneManifest } from './manifest.ts';
import { oldestPossibleBorders, type MachineRelease } from './releases.ts';

export interface BorderNeeds {
  /** Required activities, apart from those that borders of every release serve. */
  readonly activities?: readonly string[];
  /** Activities that the operation tries, and skips if the border lacks them. */
  readonly optional?: readonly string[];
  /** The operation changes the zone through the border, so the border must check its lease. */
  readonly fenced?: true;
}

/** Borders of 0.1.0 look for the lease under another name, so they check none. */
const CHECKS_FENCE_SINCE = '0.2.0';

const REMOVING = ['etcd.spares', 'services.look', 'services.routed'];
const ROLLING = [...handlers('service-placement service-growth'), 'service.gate', 'service.reached'];

/**
 * Replacing a border is how a zone gets a newer one, so it must work with every old release. `cluster.watch` is used only
 * by a watch that has already called it successfully, and `restored.*` run on the new border.
 */
const REPLACING_BORDER: BorderNeeds = { optional: ['cluster.watch', 'restored.add', 'restored.forget'] };

/** An operation that is not listed works with every border. */
export const BORDER_NEEDS: Readonly<Partial<Record<OperationType, BorderNeeds>>> = {
  // Its plan has stages of resources only if the image serves `resources.*`.
  CreateZone: {
    fenced: true,
    activities: ['objects.apply', 'objects.ready'],
    optional: ['resources.apply', 'resources.ready'],
  },
  // A zone can be destroyed with any border, even a dead one. It releases only what `cluster.made` has found.
  DestroyZone: { optional: ['cluster.made', 'cluster.released'] },
  UpdateZone: { fenced: true, activities: [...REMOVING, ...handlers('node-labels'), 'node.labels'] },
  // Everything else happens in the new zone.
  UpgradeZone: { optional: ['cluster.made'] },
  // It installs cluster DNS through a border that it has replaced.
  MigrateZone: { optional: [...(REPLACING_BORDER.optional ?? []), 'cluster.bootstrap'] },
  NodeJoin: { fenced: true },
  NodeRemove: { fenced: true, activities: REMOVING },
  NodeReplace: { fenced: true, activities: [...REMOVING, 'cluster.watch'] },
  LabelNode: { fenced: true, activities: [...handlers('node-labels'), 'node.labels'] },
  RollingServiceUpdate: { fenced: true, activities: ROLLING },
  ApplyServices: { fenced: true, activities: [...ROLLING, 'services.look'] },
  EtcdRestore: {
    fenced: true,
    activities: ['etcd.answers', 'nodes.ready', 'restored.add', 'restored.forget', 'services.projected'],
  },
};

/** An operation, and the machine that its input names. */
export interface OperationOn {
  readonly type: OperationType;
  readonly machine?: string | undefined;
}

export function borderNeeds({ type, machine = '' }: OperationOn): BorderNeeds {
  if (type === 'NodeReplace' && parseMachineName(machine)?.role === 'border') return REPLACING_BORDER;
  return BORDER_NEEDS[type] ?? {};
}

/** The command that gives a zone a border of this release. */
export const migrateCommand = (zone: string): string => `zonewright migrate ${zone}`;

/** Why a border cannot serve these needs, or `undefined` if it can. */
function shortcoming(border: MachineRelease, { activities = [], fenced }: BorderNeeds): string | undefined {
  const missing = activities.filter((name) => border.activities?.includes(name) !== true);
  if (missing.length > 0) {
    const more = missing.length > 3 ? ` and ${missing.length - 3} more` : '';
    return `lacks the activities ${missing.slice(0, 3).join(', ')}${more}`;
  }
  return fenced && isOlder(border.release, CHECKS_FENCE_SINCE)
    ? 'does not check which operation holds the zone'
    : undefined;
}

/** The operations on an existing zone that this border is too old for. */
export function refusedOperations(border: MachineRelease): string[] {
  return Object.entries(BORDER_NEEDS).flatMap(([type, needs]) =>
    type === 'CreateZone' || shortcoming(border, needs) === undefined ? [] : [type],
  );
}

/**
 * Every border must qualify, because all of them poll the same task queue.
 *
 * @param readBorders asks AWS for the borders' releases. It is called only if the manifest alone leaves a doubt.
 * @throws {ZonewrightError} `Conflict`, naming the command that fixes it
 */
export async function mustHaveCapableBorders(
  manifest: Pick<ZoneManifest, 'zone' | 'made'>,
  operation: OperationOn,
  readBorders: () => Promise<readonly MachineRelease[]>,
): Promise<void> {
  const { zone } = manifest;
  const needs = borderNeeds(operation);
  if (oldestPossibleBorders(manifest).every((border) => shortcoming(border, needs) === undefined)) return;
  for (const border of await readBorders()) {
    const problem = shortcoming(border, needs);
    if (problem === undefined) continue;
    const { machine, release } = border;
    throw new ZonewrightError(
      'Conflict',
      `Cannot run ${operation.type} on zone "${zone}": ${machine} runs zonewright ${release}, which ${problem}. Run "${migrateCommand(zone)}" first`,
      { details: { zone, machine, release } },
    );
  }
}
