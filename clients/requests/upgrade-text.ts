/** What the plan of an upgrade says between the zone that is made and the one that goes. */
import { duration } from '../../domain/durations.ts';
import type { UpgradePlan } from '../../domain/upgrade.ts';
import { unseenText, type StillLed } from '../../domain/zone/still-led.ts';

/** Names that lead to the old zone, and that somebody else has to move. */
export const notMoved = (plan: UpgradePlan, { names }: StillLed): string[] =>
  names.filter((name) => !plan.names.includes(name));

/** What moves to the new zone, and what does not. */
export function changesText(plan: UpgradePlan, environment: string, led: StillLed): string {
  const { zone, domain, services, soakMs } = plan;
  const stay = notMoved(plan, led);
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
    `Watched: for ${duration(soakMs)}; until ${zone} is being destroyed, an abort goes back`,
  ].join('\n');
}

function namesText({ zone, to, names }: UpgradePlan, environment: string, led: StillLed): string {
  if (names.length > 0) return `${names.join(', ')} lead to ${to}, no longer to ${zone}`;
  return `none is moved: ${unseenText(zone, led) ?? `*.${environment} is not led to border.${zone}.${environment}`}`;
}
