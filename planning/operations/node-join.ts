import { withAws, type AwsClients } from '../../connections/aws.ts';
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import { costsText, monthlyCosts, type Costs } from '../../domain/costs.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import {
  JOINING_ROLES,
  planJoin,
  type JoinPlan,
  type JoinRequest,
} from '../../domain/zone/operations/join.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { findZoneImage, type ImageArchAndVersion } from '../images/source-image.ts';
import { chooseAvailabilityZones } from '../account/offers.ts';
import { readPrices } from '../account/prices.ts';
import { assertWithinQuotas, quotaNeedsOf, type QuotaUsage } from '../account/quotas.ts';
import { formatTable } from '../../clients/terminal/output.ts';
import { findZone } from '../zones/find-zone.ts';
import { assertBordersSupportOperation } from '../zones/releases.ts';
import { operationRequest, type OperationRequest, type OperationResult } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

export interface JoinOptions {
  readonly role: string;
  readonly pool?: number;
  /** Name of the new machine, e.g. `worker-3`. Its number determines its address. Default: the lowest free number. */
  readonly machine?: string;
  readonly count?: number;
}

/**
 * Plans one independent join operation per new machine. Each machine gets the next free number and address.
 *
 * @throws {InvalidInput}
 * @throws {ClientError} if the zone does not exist
 */
export async function prepareNodeJoins(
  sources: RequestDependencies,
  zone: string,
  options: JoinOptions,
): Promise<OperationRequest<'NodeJoin'>[]> {
  const request = joinOf(options);
  const prices = await readPrices(sources.context.prices);
  const manifest = await findZone(zone, sources.context);
  await assertBordersSupportOperation(sources.context, manifest, { type: 'NodeJoin' });
  const plans = plansOf(manifest, request, options.count ?? 1);
  await withAws(sources.context, async (aws) => {
    await assertImageAndInstanceTypesAvailable(aws, manifest, plans);
    await assertQuotaForJoins(aws, sources, manifest, plans);
  });
  return plans.map((plan) => {
    const costs = monthlyCosts(plan.steps, manifest.region, prices);
    return requestOf(plan, costs, request, sources.context.store.bucket);
  });
}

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
  await (await import('../zones/skew.ts')).assertVersionSkew(aws, manifest, plans, image.kubernetes);
  const machines = plans.map(({ machine }) => ({ ...machine, path: `${machine.name}: instanceType` }));
  await chooseAvailabilityZones(aws, `zone "${zone}"`, image.architecture, machines);
}

/** Returns the quota usage for new machines. @throws {InvalidInput} if they would exceed the account's quotas */
export async function assertQuotaForJoins(
  aws: AwsClients,
  { context }: RequestDependencies,
  { zone, made }: ZoneManifest,
  plans: readonly JoinPlan[],
): Promise<QuotaUsage[]> {
  if (plans.length === 0) return [];
  const steps = plans.flatMap((plan) => plan.steps);
  return assertWithinQuotas(aws, context, `zone "${zone}"`, quotaNeedsOf(steps, made));
}

/** Plans the join of a single machine. */
export async function prepareNodeJoin(
  sources: RequestDependencies,
  zone: string,
  options: Omit<JoinOptions, 'count'>,
): Promise<OperationRequest<'NodeJoin'>> {
  const [request] = await prepareNodeJoins(sources, zone, options);
  if (request === undefined) throw new Error('Cannot plan the join of a machine');
  return request;
}

function joinOf({ role, pool, machine, count = 1 }: JoinOptions): JoinRequest {
  const known = JOINING_ROLES.find((one) => one === role);
  const issues: InputIssue[] = [];
  if (known === undefined)
    issues.push({ path: '--role', value: role, expected: `one of ${JOINING_ROLES.join(', ')}` });
  if (count < 1) issues.push({ path: '--count', value: count, expected: 'a whole number from 1' });
  if (machine !== undefined && count !== 1)
    issues.push({ path: '--count', value: count, expected: '1 when --machine is given' });
  if (known === undefined || issues.length > 0) throw new InvalidInput('the options', issues);
  return { role: known, machine, pool };
}

function plansOf(manifest: ZoneManifest, request: JoinRequest, count: number): JoinPlan[] {
  const plans: JoinPlan[] = [];
  while (plans.length < count) {
    const first = plans.map(({ machine }) => machine.name);
    plans.push(planJoin(manifest, request, nodeUserData, first));
  }
  return plans;
}

function requestOf(
  plan: JoinPlan,
  costs: Costs,
  { role, pool }: JoinRequest,
  bucket: string,
): OperationRequest<'NodeJoin'> {
  const { zone, environment, domain, machine, hash } = plan;
  return operationRequest({
    type: 'NodeJoin',
    id: `join-${zone}-${machine.name}`,
    question: `Join ${machine.name} to ${domain}?`,
    plan: formatNodeJoinPlan(plan, costs),
    document: { ...plan, costs },
    hash,
    input: { zone, environment, bucket, role, machine: machine.name, pool },
    done: formatNodeJoinResult,
  });
}

export function formatNodeJoinPlan(
  { machine, domain, imageId, steps, hash }: JoinPlan,
  costs: Costs,
): string {
  const { name, instanceType, availabilityZone, privateIp, podCidr } = machine;
  const rows = steps.map(({ step, kind, summary }) => [step, kind, rewordForDisplay(summary)]);
  const pods = podCidr === undefined ? '' : `, pods ${podCidr}`;
  return [
    `${name} joins ${domain}: ${instanceType} in ${availabilityZone} at ${privateIp}${pods}, image ${imageId}, plan ${hash.slice(0, 12)}`,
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
