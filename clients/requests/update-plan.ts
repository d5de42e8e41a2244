/** The plan of an update for people: as a diff, and as a picture. */
import { monthlyCosts, type Costs, type PriceList } from '../../domain/costs.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { slotAddress } from '../../domain/zone/layout/addresses.ts';
import { ruleChanges } from '../../domain/zone/operations/amend.ts';
import { labelsText } from '../../domain/zone/operations/label.ts';
import { addressesOf } from '../../domain/zone/layout/layout.ts';
import { machineNamed } from '../../domain/zone/layout/machine-names.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { ReplacePlan } from '../../domain/zone/operations/replace.ts';
import type { UpdateMove } from '../../domain/zone/operations/update-core.ts';
import { updateOutline, type UpdatePlan } from '../../domain/zone/operations/update.ts';
import type { Fate } from '../pictures/plan.ts';
import { quotasText, type QuotaUse } from '../quotas.ts';
import { table } from '../terminal/output.ts';

/** What an update means beside its plan; the hash has none of it. */
export interface Consequences {
  /** A month. */
  readonly costs: { readonly before: Costs; readonly after: Costs };
  readonly quotas: readonly QuotaUse[];
  /** Those whose machines are drained. */
  readonly services: readonly string[];
}

export function updateText(
  plan: UpdatePlan,
  manifest: ZoneManifest,
  { costs, quotas, services }: Consequences,
): string {
  const { domain, hash, rules, moves } = plan;
  return [
    `${domain}, plan ${hash.slice(0, 12)}`,
    ...(updateOutline(plan).backsUp ? ['etcd is backed up first, and the backup is proven'] : []),
    ...(plan.watch === undefined ? [] : [`from now on ${plan.watch}`]),
    ...(plan.tags === undefined ? [] : [`tags: ${labelsText(plan.tags)}`]),
    ...plan.labels.map(({ machine, labels }) => `labels of ${machine}: ${labelsText(labels)}`),
    ...rules.flatMap((one) => [
      one.kind === 'load-balancer' ? 'ports of its load balancer:' : `rules of ${one.owner.role}s:`,
      ...ruleChanges(one).map((line) => `  ${line}`),
    ]),
    ...(moves.length === 0
      ? []
      : [
          table(
            ['', 'machine', 'becomes', 'was'],
            moves.map((move) => [...moveRow(move), formerOf(manifest, move)]),
          ),
          `costs a month: ${about(costs.before)} now, ${about(costs.after)} then`,
        ]),
    ...(quotas.length === 0 ? [] : [`quotas: with these machines ${quotasText(quotas)}`]),
    ...(services.length === 0 ? [] : [`drains machines of services: ${services.join(', ')}`]),
    ...(moves.some(({ remove }) => remove) ? ['cannot be undone: machines that go are terminated'] : []),
  ].join('\n');
}

function moveRow({ join, remove, inSlot }: UpdateMove): string[] {
  if (join === undefined) return ['−', remove?.machine ?? '', 'is removed'];
  const { name, instanceType, availabilityZone } = join.machine;
  const how = `${instanceType} in ${availabilityZone}, image ${join.imageId}`;
  if (remove && inSlot) return ['±', name, `another machine, ${how}, ${takenOverText(remove, inSlot)}`];
  return remove === undefined
    ? ['+', name, how]
    : ['±', remove.machine, `gives its place to ${name}: ${how}`];
}

const instancesOf = ({ made }: ZoneManifest) =>
  new Map(
    made.flatMap(({ kind, step, plan }) =>
      kind === 'instance' ? [[step.split('/')[1] ?? '', plan as PlanOf<'instance'>] as const] : [],
    ),
  );

/** Why it is replaced. */
function formerOf(manifest: ZoneManifest, { join, remove }: UpdateMove): string {
  const was = instancesOf(manifest).get(remove?.machine ?? '');
  if (was === undefined || join === undefined) return was?.instanceType ?? '';
  const other = [
    ...(was.instanceType === join.machine.instanceType ? [] : [was.instanceType]),
    ...(was.imageId === join.imageId ? [] : [was.imageId]),
  ];
  return other.join(', ') || 'of another pool, or with other disks or tenancy';
}

export function costsOf(
  { moves }: UpdatePlan,
  { made, region }: ZoneManifest,
  prices: PriceList,
): Consequences['costs'] {
  const going = new Set(moves.flatMap(({ remove }) => remove?.parts.map(({ step }) => step) ?? []));
  const then = [
    ...made.filter(({ step }) => !going.has(step)),
    ...moves.flatMap(({ join }) => join?.steps ?? []),
  ];
  return { before: monthlyCosts(made, region, prices), after: monthlyCosts(then, region, prices) };
}

const about = ({ monthly, unpriced }: Costs): string =>
  monthly === null
    ? 'unknown'
    : `about $${Math.round(monthly)}${unpriced.length > 0 ? ` without ${unpriced.join(' and ')}` : ''}`;

export function fatesOf({ moves, labels }: UpdatePlan, manifest: ZoneManifest): Fate[] {
  const fates = new Map<string, Fate>();
  for (const [name, { instanceType }] of instancesOf(manifest)) {
    const { role = 'worker', slot = 0 } = machineNamed(name) ?? {};
    const stays = labels.some(({ machine }) => machine === name) ? 'labelled' : 'stays';
    const goes = moves.some(({ remove }) => remove?.machine === name);
    fates.set(name, [
      { name, instanceType, ...slotAddress(addressesOf(manifest.spec), role, slot) },
      goes ? 'deleted' : stays,
    ]);
  }
  for (const { machine } of moves.flatMap(({ join = [] }) => join))
    fates.set(machine.name, [machine, fates.has(machine.name) ? 'replaced' : 'created']);
  return [...fates.values()];
}

/** What a slot keeps, and what the zone is without meanwhile. */
export function takenOverText(
  { role }: ReplacePlan['remove'],
  { directors, borders }: NonNullable<ReplacePlan['inSlot']>,
): string {
  if (role === 'worker') return 'with its address and its data; the zone has a worker less meanwhile';
  if (role === 'border') {
    const meanwhile =
      borders === 1
        ? 'until that serves nobody reaches the zone, since there is no other border'
        : 'names lead to the other borders meanwhile';
    return `with its addresses, without the metrics and logs that it has kept; ${meanwhile}`;
  }
  return directors === 1
    ? 'with its address and its data; until that serves the API of the zone does not answer, since there is no other director'
    : 'with its address and its data, while the other directors serve';
}
