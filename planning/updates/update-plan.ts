/** Renders the plan of a zone update as text and as data for its diagram. */
import { monthlyCosts, type Costs, type PriceList, unpricedInstanceTypes } from '../../domain/costs.ts';
import { replacesOnlyBorder, replacesOnlyDirector } from '../../domain/plans/node/fallback.ts';
import { createsEncryptingDirector } from '../../domain/image/encryption-support.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { addressOfMachineSlot } from '../../domain/zone/layout/addresses.ts';
import { ruleDiffLines } from '../../domain/zone/state/amend.ts';
import { directorsWithoutSecretsKey } from '../../domain/plans/zone/encrypt-secrets.ts';
import { backupsChangeLines } from '../../domain/plans/zone/backup-settings.ts';
import { labelsText } from '../../domain/plans/node/label.ts';
import { zoneAddressesFromSpec } from '../../domain/zone/layout/layout.ts';
import { parseMachineName } from '../../domain/zone/layout/machine-names.ts';
import { monitoringDataLossLines } from '../../domain/zone/state/monitoring-data.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { ReplacePlan } from '../../domain/plans/node/replace.ts';
import type { PlannedMachineChange } from '../../domain/plans/zone/update-core.ts';
import { summarizeUpdatePlan, type UpdatePlan } from '../../domain/plans/zone/update.ts';
import { formatQuotaUsage, type QuotaUsage } from '../account/quotas.ts';
import type { MachineChange } from '../request.ts';
import { formatTable } from '../text/table.ts';
import { UNBAKED_IMAGE_ID } from '../zones/prepare.ts';
import { kubernetesUpgradeLines, type RemovedApiReport } from './kubernetes-upgrade.ts';
import { outsideAccessUpdateLines } from '../../domain/plans/zone/outside-access.ts';
import { poolSettingPhrases } from '../../domain/resources/instance-pool-settings.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';
import type { ScalingRange } from '../../domain/plans/zone/scaling.ts';

/** Effects of an update that are shown with the plan but are not part of its hash. */
export interface UpdateImpact {
  /** The data on the worker nodes that leave. */
  readonly lostData?: readonly string[];
  /** The zone's monthly costs before and after the update. */
  readonly costs: { readonly before: Costs; readonly after: Costs };
  /** The pools that scale after the update, and the range of the costs. */
  readonly scaling?: ScalingRange | undefined;
  readonly quotas: readonly QuotaUsage[];
  /** Services that run on machines that will be drained. */
  readonly services: readonly string[];
  /** The uses of APIs that the new Kubernetes version removes. Only set if the update starts a minor upgrade. */
  readonly removedApis?: RemovedApiReport | undefined;
}

const ENCRYPTION_LINES: readonly string[] = [
  'Secrets will be encrypted at rest, which cannot be turned off again; directors that lack the key are replaced',
  'every Secret is then rewritten, and etcd is compacted and defragmented, which pauses one member at a time',
  'backups taken before this update finishes still hold unencrypted Secrets, until retention removes them',
];

export function updatePlanText(
  plan: UpdatePlan,
  manifest: ZoneManifest,
  { costs, quotas, services, removedApis }: UpdateImpact,
  settings: readonly string[] = [],
): string {
  const { domain, hash, rules, moves } = plan;
  return [
    `${domain}, plan ${hash.slice(0, 12)}`,
    ...(summarizeUpdatePlan(plan).backsUp ? ['etcd is backed up first, and the backup is proven'] : []),
    ...(plan.watch === undefined ? [] : [`from now on ${plan.watch}`]),
    ...settings,
    ...backupsChangeLines(plan.backups ?? {}),
    ...(plan.tags === undefined ? [] : [`tags: ${labelsText(plan.tags)}`]),
    ...plan.labels.map(({ machine, labels }) => `labels of ${machine}: ${labelsText(labels)}`),
    ...(plan.outside === undefined ? [] : outsideAccessUpdateLines(plan.outside)),
    ...rules.flatMap((one) => [
      one.kind === 'load-balancer' ? 'load balancer ports:' : `security group rules of ${one.owner.role}s:`,
      ...ruleDiffLines(one).map((line) => `  ${line}`),
    ]),
    ...(moves.length === 0
      ? []
      : [
          formatTable(
            ['', 'machine', 'becomes', 'was'],
            moves.map((move) => [...moveRow(move, manifest), describeOldMachine(manifest, move)]),
          ),
          `monthly cost: ${approximateCost(costs.before)} now, ${approximateCost(costs.after)} after the update`,
        ]),
    ...(moves.some((move) => replacesOnlyDirector(move) && move.remove?.instanceId)
      ? [ONLY_DIRECTOR_LINE]
      : []),
    ...(moves.some((move) => replacesOnlyBorder(move) && move.remove?.instanceId) ? [ONLY_BORDER_LINE] : []),
    ...waveLines(plan),
    ...kubernetesUpgradeLines(plan, manifest, removedApis),
    ...(plan.encryption === undefined ? [] : ENCRYPTION_LINES),
    ...(quotas.length === 0 ? [] : [`quota usage with the new machines: ${formatQuotaUsage(quotas)}`]),
    ...(services.length === 0 ? [] : [`services on drained machines: ${services.join(', ')}`]),
    ...moves.flatMap(({ remove }) => (remove ? monitoringDataLossLines(remove.machine, manifest.made) : [])),
    ...(moves.some(({ remove }) => remove)
      ? ['cannot be undone: removed and replaced machines are terminated']
      : []),
  ].join('\n');
}

const ONLY_BORDER_LINE =
  'if the new border does not come up within 10 minutes, the update launches one with the previous image and settings, and fails';

const ONLY_DIRECTOR_LINE =
  'the Kubernetes API is down while the only director is replaced; if the new director does not come up, the update goes back to the settings of the old one';

function waveLines({ waves }: UpdatePlan): string[] {
  const largest = Math.max(...waves.map(({ from, to }) => to - from));
  return largest > 1
    ? [
        `worker nodes are replaced in ${waves.length} waves of up to ${largest}; one node of each pool goes first`,
      ]
    : [];
}

function moveRow({ join, remove, inSlot }: PlannedMachineChange, { spec }: ZoneManifest): string[] {
  if (join === undefined) return ['−', remove?.machine ?? '', 'is removed'];
  const { name, instanceType, availabilityZone } = join.machine;
  const image = join.imageId === UNBAKED_IMAGE_ID ? 'to be baked first' : join.imageId;
  const how = [
    `${instanceType} in ${availabilityZone}, image ${image}`,
    ...poolSettingPhrases(join.machine),
  ].join(', ');
  if (remove && inSlot)
    return ['±', name, `a new machine, ${how}, ${sameAddressReplacementText(remove, inSlot, spec)}`];
  return remove === undefined ? ['+', name, how] : ['±', remove.machine, `is replaced by ${name}: ${how}`];
}

const instancesOf = ({ made }: ZoneManifest) =>
  new Map(
    made.flatMap(({ kind, step, plan }) =>
      kind === 'instance' ? [[step.split('/')[1] ?? '', plan as PlanOf<'instance'>] as const] : [],
    ),
  );

/** Describes how the old machine differs from its replacement. */
function describeOldMachine(manifest: ZoneManifest, { join, remove }: PlannedMachineChange): string {
  const was = instancesOf(manifest).get(remove?.machine ?? '');
  if (was === undefined || join === undefined) return was?.instanceType ?? '';
  const other = [
    ...(was.instanceType === join.machine.instanceType ? [] : [was.instanceType]),
    ...(was.imageId === join.imageId ? [] : [was.imageId]),
    ...poolSettingPhrases(was).filter((phrase) => !poolSettingPhrases(join.machine).includes(phrase)),
    ...(createsEncryptingDirector(join) &&
    directorsWithoutSecretsKey(manifest.made).includes(remove?.machine ?? '')
      ? ['without the key for Secrets']
      : []),
  ];
  return other.join(', ') || 'different pool, disks, tenancy or configuration';
}

export function costsBeforeAndAfterUpdate(
  { moves }: UpdatePlan,
  { made, region }: ZoneManifest,
  prices: PriceList,
): UpdateImpact['costs'] {
  const removedSteps = new Set(moves.flatMap(({ remove }) => remove?.parts.map(({ step }) => step) ?? []));
  const then = [
    ...made.filter(({ step }) => !removedSteps.has(step)),
    ...moves.flatMap(({ join }) => join?.steps ?? []),
  ];
  return { before: monthlyCosts(made, region, prices), after: monthlyCosts(then, region, prices) };
}

const approximateCost = ({ monthly, unpriced }: Costs): string =>
  monthly === null || unpricedInstanceTypes({ unpriced }).length > 0
    ? 'unknown'
    : `about $${Math.round(monthly)}${unpriced.length > 0 ? ` without ${unpriced.join(' and ')}` : ''}`;

export function machineChangesInUpdate(
  { moves, labels }: UpdatePlan,
  manifest: ZoneManifest,
): MachineChange[] {
  const fates = new Map<string, MachineChange>();
  for (const [name, { instanceType }] of instancesOf(manifest)) {
    const { role = 'worker', slot = 0 } = parseMachineName(name) ?? {};
    const stays = labels.some(({ machine }) => machine === name) ? 'labelled' : 'stays';
    const isRemoved = moves.some(({ remove }) => remove?.machine === name);
    fates.set(name, [
      { name, instanceType, ...addressOfMachineSlot(zoneAddressesFromSpec(manifest.spec), role, slot) },
      isRemoved ? 'deleted' : stays,
    ]);
  }
  for (const { machine } of moves.flatMap(({ join = [] }) => join))
    fates.set(machine.name, [machine, fates.has(machine.name) ? 'replaced' : 'created']);
  return [...fates.values()];
}

/** Describes replacing a machine under the same name and address: what is kept, and what is unavailable meanwhile. */
export function sameAddressReplacementText(
  { role }: ReplacePlan['remove'],
  { directors, borders }: NonNullable<ReplacePlan['inSlot']>,
  spec: ZoneManifest['spec'],
): string {
  if (role === 'worker')
    return 'keeping its address and data; the zone has one worker node fewer during the replacement';
  if (role === 'border') {
    const meanwhile =
      borders === 1
        ? 'the zone is unreachable until the new border is ready, because it is the only border'
        : hasPublicDomain(spec)
          ? 'DNS points at the other borders during the replacement'
          : spec.border.loadBalancer
            ? 'the load balancer uses the other borders during the replacement'
            : 'its address does not answer during the replacement, and no DNS record moves its clients to the other borders';
    return `keeping its addresses; ${meanwhile}`;
  }
  return directors === 1
    ? 'keeping its address and data; the Kubernetes API is down until the new director is ready, because it is the only director'
    : 'keeping its address and data; the other directors keep serving';
}
