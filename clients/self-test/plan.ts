/** Plans a self-test: its zone, its image, its quotas and its price. Changes nothing. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { listFolders } from '../../connections/zone-store.ts';
import { costsText, HOURS_PER_MONTH, monthlyCosts, hasTotal } from '../../domain/costs.ts';
import { HOUR } from '../../domain/durations.ts';
import { bakeId, bakeWorkflowId, SELF_TEST_RECIPE } from '../../domain/image/bake.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { formatPlanTime } from '../../domain/text/time.ts';
import { zoneNumbersOfAccount } from '../../domain/zone/dns/delegation.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { listAvailabilityZones } from '../../planning/account/offers.ts';
import { assertWithinQuotas, formatQuotaUsage, quotaNeedsOf } from '../../planning/account/quotas.ts';
import type { BakeRequest } from '../../planning/images/request-bake.ts';
import type { OperationRequest } from '../../planning/request.ts';
import { createZoneRequest, prepareNewZone, type PricedZone } from '../../planning/requests/create-zone.ts';
import { queryWipePlan } from '../../planning/zones/inspect.ts';
import { planPreparedZone, UNBAKED_IMAGE_ID } from '../../planning/zones/prepare.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { readZoneManifest } from '../../planning/zones/zone-manifests.ts';
import type { SelfTestSession } from './operations.ts';
import { assertPermissions } from './preflight.ts';
import { anotherSelfTestError, readRecord, WIPE_COMMAND, type SelfTestRecord } from './record.ts';
import { OPERATION_STAGES } from '../../domain/self-test/report.ts';
import { zoneDomain } from '../../domain/zone/spec/spec.ts';
import { selfTestZoneFile, withExtraDirector } from './zone.ts';

export interface SelfTestPlan {
  readonly record: SelfTestRecord;
  readonly bake: OperationRequest<'BakeAmi'>;
  readonly zone: PricedZone;
  readonly text: string;
}

const WHAT = 'the zone of the self-test';

/** @throws {ClientError} or {InvalidInput} if the self-test could not pass */
export async function planSelfTest(session: SelfTestSession, limitMs: number): Promise<SelfTestPlan> {
  const { context } = session;
  if ((await readRecord(context)) !== undefined) throw anotherSelfTestError();
  const number = await withAws(context, (aws) => unusedZoneNumber(context, aws));
  const name = zoneName(number);
  await assertPermissions(session, name);
  await assertNothingTagged(session, name);
  const contents = selfTestZoneFile(context, number, await withAws(context, listAvailabilityZones));
  const prepared = await prepareNewZone(session, await readZoneSpec({ name: WHAT, contents }), WHAT);
  assertDelegable(prepared);
  const steps = withExtraDirector(planPreparedZone(prepared, UNBAKED_IMAGE_ID).steps);
  const quotas = await withAws(context, (aws) => assertWithinQuotas(aws, context, WHAT, quotaNeedsOf(steps)));
  const expiresAt = new Date(Date.now() + limitMs).toISOString();
  const bake = await planOwnBake(session, prepared, expiresAt);
  const lines = [
    `self-test in the temporary zone ${zoneDomain(prepared.spec)}, ${context.aws.region}`,
    `runs      ${OPERATION_STAGES.join(', ')}`,
    `quotas    ${formatQuotaUsage(quotas) || 'not checked: Service Quotas gave no answer'}`,
    ...priceLines(prepared, steps, limitMs),
    `deadline  ${formatPlanTime(expiresAt)}; the machines then end themselves`,
    `wipe      ${WIPE_COMMAND}`,
  ];
  return {
    record: { zone: name, bakeId: bakeId(bake.input.content), expiresAt },
    bake,
    // The bake probes the zone proxy, if that is needed.
    zone: { ...prepared, isProxyUntried: false, facts: { ...prepared.facts, expiresAt } },
    text: lines.join('\n'),
  };
}

/** New zones take the lowest number, so this counts down. It skips a destroyed zone of the user, which may be recovered. */
async function unusedZoneNumber({ environment, store }: ZonewrightContext, aws: AwsClients): Promise<number> {
  for (const number of zoneNumbersOfAccount(environment.zones).toSorted((a, b) => b - a)) {
    const zone = zoneName(number);
    const manifest = await readZoneManifest(aws, store.bucket, zone);
    const isFree =
      manifest === undefined || (manifest.state === 'destroyed' && manifest.facts?.expiresAt !== undefined);
    if (isFree && (await listFolders(aws, store.bucket, `zones/${zone}/backups/`)).length === 0)
      return number;
  }
  throw new ClientError(
    'refused',
    `Cannot run a self-test in "${environment.domain}": every zone number has been used`,
    {
      expectation: 'a zone number without a zone manifest or backups; use another environment',
    },
  );
}

/** The clean-up sweeps by tags, so it would also delete a zone that has lost its manifest. */
async function assertNothingTagged({ client, context }: SelfTestSession, zone: string): Promise<void> {
  const { count } = await queryWipePlan(client, { zone, environment: context.environment.domain });
  if (count === 0) return;
  throw new ClientError(
    'refused',
    `Cannot run a self-test in "${zone}": ${count} AWS resources have its tags`,
    {
      expectation: `an unused zone; list them with "zonewright zone wipe ${zone} --plan"`,
    },
  );
}

/** CreateZone would otherwise wait for a user to add NS records. */
function assertDelegable({ facts, naming }: PricedZone): void {
  if (naming === undefined || facts.environmentHostedZoneId !== undefined || naming.actual.length > 0) return;
  throw new ClientError('refused', `Cannot run a self-test: "${naming.domain}" is not delegated`, {
    expectation: 'NS records for it, or the hosted zone that "zonewright aws setup" creates',
  });
}

/** Plans the bake as "zone create" would, if the account had no image. */
async function planOwnBake(
  session: SelfTestSession,
  { imageId: _existing, ...zone }: PricedZone,
  expiresAt: string,
): Promise<OperationRequest<'BakeAmi'>> {
  const bake = zone.bake && withOwnId(zone.bake, expiresAt);
  const request = bake && (await createZoneRequest(session, { ...zone, bake }));
  if (request?.needs === undefined) throw new TypeError(`Cannot bake: ${WHAT} has no recipe`);
  return request.needs.bake;
}

/** Gives the bake an id of its own, so that the self-test neither reuses nor deletes an image of the user. */
function withOwnId(bake: BakeRequest, expiresAt: string): BakeRequest {
  const { securityUpdates: _, recipe, ...source } = bake.input.content;
  const content = { ...source, recipe: { ...recipe, name: SELF_TEST_RECIPE }, expiresAt };
  return {
    ...bake,
    baked: undefined,
    workflowId: bakeWorkflowId(content),
    input: { ...bake.input, content },
  };
}

/** The builder costs less than the zone, and is gone before it. */
function priceLines({ spec, prices }: PricedZone, steps: readonly PlannedStep[], limitMs: number): string[] {
  const costs = monthlyCosts(steps, spec.region, prices);
  if (!hasTotal(costs)) return [`price     ${costsText(costs)}`];
  const hourly = costs.monthly / HOURS_PER_MONTH;
  const total = hourly * Math.ceil(limitMs / HOUR);
  const lasting = steps.filter(({ kind }) => kind !== 'instance');
  return [
    `price     about $${hourly.toFixed(2)} an hour, or $${total.toFixed(2)} until the deadline, excluding ${[...costs.unpriced, 'traffic'].join(' and ')}`,
    `          if it is never wiped, ${costsText(monthlyCosts(lasting, spec.region, prices))}`,
  ];
}
