/**
 * The borders that need care in UpdateZone: the zone's only border, and missing ones.
 *
 * Every other step needs a border, including the backup, so missing borders come first. The zone manifest gets the new
 * settings only later, but these borders have them already, because the recorded settings may be what does not work.
 */
import type { InputOf } from '../../domain/operations.ts';
import type { SameAddressReplacement } from '../../domain/plans/zone/update-core.ts';
import type { ZoneUpdatePlanSummary } from '../../domain/plans/zone/update.ts';
import type { ResourceUpdate } from '../../domain/zone/state/amend.ts';
import { securityGroupRulesStep } from '../../domain/zone/steps/rules.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { describeMachine } from '../node/remove-machine.ts';
import { replaceMachineInPlace } from '../node/replace-in-slot.ts';
import { replaceOnlyMachine } from '../node/replace-only-machine.ts';
import type { Operation } from '../runtime/operation.ts';
import { readPlanItem, readPlanSection } from '../runtime/plan.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { changeRules, startSettingsUpdate } from './update-settings.ts';

type Input = InputOf<'UpdateZone'>;

/** Returns the number of machine changes that it has run. */
export async function launchMissingBorders(
  operation: Operation,
  input: Input,
  outline: ZoneUpdatePlanSummary,
): Promise<number> {
  const { missingBorders } = outline;
  if (missingBorders === undefined) return 0;
  await prepareForNewBorders(operation, input, outline);
  for (let at = 0; at < missingBorders.count; at++) {
    const move = (await readPlanItem(operation, 'UpdateZone', 'moves', at)) as SameAddressReplacement;
    await replaceBorder(operation, { ...input, directorsDown: missingBorders.directorsDown }, outline, move);
  }
  return missingBorders.count;
}

export const concernsBorders = ({ kind, step }: ResourceUpdate): boolean =>
  kind === 'load-balancer' || step === securityGroupRulesStep('border');

/**
 * Grants the permissions and ports of the new settings. The planned DNS records and load balancer targets lack the missing
 * borders, so they must be written before those borders get traffic.
 */
async function prepareForNewBorders(
  operation: Operation,
  input: Input,
  { changesSettings, rules = 0 }: ZoneUpdatePlanSummary,
): Promise<void> {
  const manifest = createManifestEditor(operation, input);
  await manifest.hold();
  if (changesSettings) await startSettingsUpdate(operation, input);
  await changeRules(operation, manifest, rules, concernsBorders);
  const { bucket, zone, spec } = input;
  await operation.mutate['manifest.request'](
    { bucket, key: manifestKey(zone), operation: operation.id, at: new Date().toISOString(), spec },
    'recording the settings of the missing borders',
  );
}

/** Replaces a border in its slot. */
export async function replaceBorder(
  operation: Operation,
  input: Input & { readonly directorsDown?: boolean },
  { fallbackBorder, kubernetes }: ZoneUpdatePlanSummary,
  move: SameAddressReplacement,
): Promise<void> {
  const found = await describeMachine(operation, input, move.remove);
  const fallsBack = move.remove.machine === fallbackBorder && input.onFailure !== 'keep';
  if (!fallsBack) return void (await replaceMachineInPlace(operation, input, move, found));
  const { relaunches, previous } = await readPlanSection(operation, 'UpdateZone', 'borderFallback');
  const again = 'Correct the zone file or the image, and run "zonewright zone update" again.';
  const oldImage = relaunches[0]?.join.imageId;
  const pin = previous || oldImage === input.imageId ? '' : `, with "image: { id: ${oldImage} }"`;
  const back = kubernetes
    ? (operation.wayBack ?? '')
    : `To go back, run it with the previous zone file${pin}.`;
  await replaceOnlyMachine(operation, input, {
    ...move,
    found,
    relaunches,
    beforeRelaunch: async (_, manifest) => previous && manifest.specify(previous.spec, previous.imageId),
    wayOn: `${again} ${back}`.trim(),
  });
}
