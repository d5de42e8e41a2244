import { withAws, type AwsClients } from '../../connections/aws.ts';
import { costsText, monthlyCosts, type Costs } from '../../domain/costs.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { ParsedShortInput, InputOf, OperationResult } from '../../domain/operations.ts';
import { indexOfPool } from '../../domain/plans/node/join-slot.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findZoneImage, type ImageArchAndVersion } from '../images/source-image.ts';
import { chooseAvailabilityZones } from '../account/offers.ts';
import { readPrices } from '../account/prices.ts';
import type { OutsideAccessUpdate } from '../../domain/plans/zone/outside-access.ts';
import { assertWithinQuotas, quotaNeedsOf, type QuotaUsage } from '../account/quotas.ts';
import { invalidKey } from '../input/short-input.ts';
import { formatTable } from '../text/table.ts';
import { findZone } from '../zones/find-zone.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest, OperationSpecificInput } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { recheckVersionSkew, assertVersionSkew } from '../zones/skew.ts';
import { poolSettingPhrases } from '../../domain/resources/instance-pool-settings.ts';
import { computePlan } from '../compute-plan.ts';

/**
 * Plans one independent join operation per new machine. Each machine gets the next free number and address.
 *
 * @throws {InvalidInput}
 * @throws {ClientError} if the zone does not exist
 */
export async function prepare(
  sources: RequestDependencies,
  { zone, role, machine, pool, poolName }: ParsedShortInput<'NodeJoin'>,
  { what, count = 1 }: PlanningOptions,
): Promise<OperationRequest<'NodeJoin'>[]> {
  if (count < 1) throw invalidKey(what, '--count', count, 'a whole number from 1');
  if (machine !== undefined && count !== 1)
    throw invalidKey(what, '--count', count, '1 when --machine is given');
  const prices = await readPrices(sources.context.prices);
  const manifest = await findZone(zone, sources.context);
  await assertSupportedZone(sources.context, manifest, 'NodeJoin');
  const { bucket } = sources.context.store;
  const wanted = {
    zone: manifest.zone,
    environment: manifest.environment,
    bucket,
    role,
    pool: indexOfPool(manifest, pool, poolName),
  };
  const plans: JoinPlan[] = [];
  while (plans.length < count) {
    const joiningFirst = plans.map((plan) => plan.machine.name);
    const planAs = (name: string | undefined): Promise<JoinPlan> =>
      computePlan(
        sources.context,
        'NodeJoin',
        { ...wanted, machine: name, joiningFirst },
        { manifest: async () => manifest },
      );
    // The input names the machine. Without a name from the user, a first plan chooses the name.
    plans.push(await planAs(machine ?? (await planAs(undefined)).machine.name));
  }
  await withAws(sources.context, async (aws) => {
    await assertImageAndInstanceTypesAvailable(aws, manifest, plans);
    await assertQuotaForJoins(aws, sources, manifest, plans);
  });
  return plans.map((plan) => {
    const costs = monthlyCosts(plan.steps, manifest.region, prices);
    return requestOf(plan, costs, { ...wanted, machine: plan.machine.name });
  });
}

export const recheck = (
  { context }: RequestDependencies,
  { zone }: InputOf<'NodeJoin'>,
  plan: JoinPlan,
): Promise<void> => recheckVersionSkew(context, zone, [plan]);

/**
 * Checks that the image and instance types of new machines are available. They might have been retired since the zone
 * was created, or not be offered in a new machine's availability zone.
 *
 * @param known facts about the image, needed if it is not baked yet and so cannot be described
 */
export async function assertImageAndInstanceTypesAvailable(
  aws: AwsClients,
  manifest: ZoneManifest,
  plans: readonly JoinPlan[],
  known?: ImageArchAndVersion,
): Promise<void> {
  if (plans.length === 0) return;
  const { zone, imageId, spec } = manifest;
  const image = known ?? (await findZoneImage(aws, imageId, spec));
  if ('expected' in image)
    throw new InvalidInput(`zone "${zone}"`, [{ path: 'image', value: imageId, expected: image.expected }]);
  await assertVersionSkew(aws, manifest, plans, image.kubernetes);
  const machines = plans.map(({ machine }) => ({ ...machine, path: `${machine.name}: instanceType` }));
  await chooseAvailabilityZones(aws, `zone "${zone}"`, image.architecture, machines);
}

/**
 * Returns the quota usage for new machines.
 *
 * @param outside the changes to `network.routes` that are made first
 * @throws {InvalidInput} if they would exceed the account's quotas
 */
export async function assertQuotaForJoins(
  aws: AwsClients,
  { context }: RequestDependencies,
  { zone, made }: ZoneManifest,
  plans: readonly JoinPlan[],
  outside?: OutsideAccessUpdate,
): Promise<QuotaUsage[]> {
  const steps = [...(outside?.create ?? []), ...plans.flatMap((plan) => plan.steps)];
  if (steps.length === 0) return [];
  const deleted = [...(outside?.unfinished ?? []), ...(outside?.remove ?? [])];
  const staying = made.filter((entry) => !deleted.includes(entry));
  return assertWithinQuotas(aws, context, `zone "${zone}"`, quotaNeedsOf(steps, staying));
}

function requestOf(
  plan: JoinPlan,
  costs: Costs,
  input: OperationSpecificInput<'NodeJoin'>,
): OperationRequest<'NodeJoin'> {
  const { zone, domain, machine, hash } = plan;
  return {
    type: 'NodeJoin',
    id: `join-${zone}-${machine.name}`,
    question: `Join ${machine.name} to ${domain}?`,
    plan: formatNodeJoinPlan(plan, costs),
    document: { ...plan, costs },
    hash,
    input,
    done: formatNodeJoinResult,
  };
}

export function formatNodeJoinPlan(
  { machine, domain, imageId, steps, hash }: JoinPlan,
  costs: Costs,
): string {
  const { name, instanceType, availabilityZone, privateIp, podCidr } = machine;
  const rows = steps.map(({ step, kind, summary }) => [step, kind, summary]);
  const pods = podCidr === undefined ? '' : `, pods ${podCidr}`;
  return [
    `${name} joins ${domain}: ${instanceType} in ${availabilityZone} at ${privateIp}${pods}, image ${imageId}, plan ${hash.slice(0, 12)}`,
    ...poolSettingPhrases(machine),
    `costs ${costsText(costs)}`,
    formatTable(['step', 'kind', 'does'], rows),
  ].join('\n');
}

export const formatNodeJoinResult = ({
  machine,
  instanceId,
  privateIp,
  answered,
}: OperationResult<'NodeJoin'>): string =>
  `${machine} has joined: ${instanceId} at ${privateIp}${answered === undefined ? '' : `; pod ${answered.pod} on it responds at ${answered.address}`}`;
