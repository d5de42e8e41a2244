import { patched } from '@temporalio/workflow';
import type { InputOf } from '../../domain/operations.ts';
import type { UpgradePlan } from '../../domain/upgrade.ts';
import { unseenText, type StillLed } from '../../domain/zone/still-led.ts';
import { questionKey } from '../frame/approval.ts';
import { clusterMadeBy } from '../frame/cluster-made.ts';
import type { Operation } from '../frame/operation.ts';
import { declined } from '../frame/questions.ts';

/** Upgrades that began before asked without a look at the names. */
const LOOKS_AT_NAMES = 'upgrade-looks-at-names';

/**
 * Whether the old zone of an upgrade is to be destroyed. Who approves while names lead to it is asked again.
 *
 * @throws {ApplicationFailure} `Declined` where everything is to go back
 */
export async function mayGo(
  operation: Operation,
  { bucket, names }: InputOf<'UpgradeZone'>,
  plan: UpgradePlan,
): Promise<boolean> {
  const { zone, to, hash } = plan;
  const made = await clusterMadeBy(zone);
  const lost = made === undefined ? 'nobody there can tell' : made.kept;
  const look = async (): Promise<StillLed> =>
    patched(LOOKS_AT_NAMES)
      ? operation.look('names.led', { bucket, zone, names }, `looking which names lead to ${zone}`)
      : { names: [] };
  for (let round = 1, led = await look(); ; round++) {
    const choice = await operation.ask({
      id: `destroy-${questionKey(hash)}${round === 1 ? '' : `-${round}`}`,
      text: questionText(plan, led, lost),
      choices: ['approve', 'keep', 'roll-back'],
      default: 'keep',
    });
    if (choice === 'roll-back') throw declined(`${to} shall not take the place of ${zone}`);
    if (choice !== 'approve') return false;
    led = await look();
    if (led.names.length === 0) return true;
  }
}

function questionText({ zone, to, domain }: UpgradePlan, led: StillLed, lost: string | undefined): string {
  const unseen = unseenText(zone, led);
  return [
    led.names.length === 0
      ? `${to} ${unseen === undefined ? 'serves and ' : ''}is healthy.`
      : `${to} is healthy, but names still lead to ${zone}: ${led.names.join(', ')}. Lead them to border.${domain} first.`,
    `Destroy ${zone}?`,
    ...(unseen === undefined ? [] : [`The ${unseen}.`]),
    ...(lost === undefined ? [] : [`Volumes that nobody has declared recreatable: ${lost}`]),
  ].join(' ');
}
