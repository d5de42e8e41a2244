/** What the plan of an upgrade says between the zone that is made and the one that goes, and what came of it. */
import { duration } from '../../domain/durations.ts';
import type { UpgradePlan } from '../../domain/upgrade.ts';
import type { ClusterMade } from '../../domain/zone/cluster-made.ts';
import { unseenText, type StillLed } from '../../domain/zone/still-led.ts';
import type { ResultOf } from './request.ts';

/** What is looked up in the old zone for people alone: it may change meanwhile, and is no part of the plan's hash. */
export interface Seen {
  readonly led: StillLed;
  /** Undefined where nobody could tell. */
  readonly inCluster: ClusterMade | undefined;
}

/** Names that lead to the old zone, and that somebody else has to move. */
export const notMoved = (plan: UpgradePlan, { names }: StillLed): string[] =>
  names.filter((name) => !plan.names.includes(name));

/** What moves to the new zone, and what does not. */
export function changesText(plan: UpgradePlan, environment: string, { led, inCluster }: Seen): string {
  const { zone, domain, services, soakMs } = plan;
  const stay = notMoved(plan, led);
  const lost = inCluster === undefined ? `whichever ${zone} has; nobody there says which` : inCluster.kept;
  return [
    services.length === 0
      ? `Services: ${zone} runs none`
      : `Services: as they run in ${zone} then: ${services.join(', ')}`,
    `Names: ${namesText(plan, environment, led)}`,
    ...(stay.length === 0
      ? []
      : [
          `Not moved: ${stay.join(', ')}; lead them to border.${domain} once it serves: until then ${zone} is not destroyed`,
        ]),
    ...(lost === undefined ? [] : [`Volumes: given up by --lose-volumes: ${lost}`]),
    `Watched: for ${duration(soakMs)}; until ${zone} is being destroyed, an abort goes back`,
  ].join('\n');
}

function namesText({ zone, to, names }: UpgradePlan, environment: string, led: StillLed): string {
  if (names.length > 0) return `${names.join(', ')} lead to ${to}, no longer to ${zone}`;
  return `none is moved: ${unseenText(zone, led) ?? `*.${environment} is not led to border.${zone}.${environment}`}`;
}

export const upgradedText = ({ zone, to, names, destroyed }: ResultOf<'UpgradeZone'>): string =>
  [
    `${to} has taken the place of ${zone}${names.length === 0 ? '' : `: ${names.join(', ')} lead there`}`,
    destroyed ? `${zone} is gone` : `${zone} is still there; "zonewright zone destroy ${zone}" ends it`,
  ].join('\n');
