import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { HOURS_PER_MONTH, monthlyCosts, type Costs } from '../../domain/costs.ts';
import { DAY, formatDuration, MINUTE } from '../../domain/durations.ts';
import { ISOLATION_NOTES } from '../../domain/objects/summary.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import type { DrillOutline } from '../../domain/plans/recovery/drill.ts';
import {
  recoveredContentLines,
  recoveryTimeText,
  type RecoveryReport,
} from '../../domain/recovery/report.ts';
import {
  DEFAULT_DRILL_TIMEOUT_MS,
  drillId,
  MIN_DRILL_INTERVAL_MS,
} from '../../domain/etcd/drill-settings.ts';
import type { Cadence } from '../../domain/schedules.ts';
import { zoneNumbersOfAccount } from '../../domain/zone/dns/delegation.ts';
import { formatZonePlan } from '../../domain/plans/zone/print-plan.ts';
import { zoneName, zoneNameSchema } from '../../domain/zone/spec/zone-names.ts';
import { LATEST_BACKUP_ALIAS } from '../etcd/backups.ts';
import { findRecoverySource, recoveryPlanLines } from '../etcd/recovery-source.ts';
import { readPrices } from '../account/prices.ts';
import { assertWithinQuotas, formatQuotaUsage, quotaNeedsOf } from '../account/quotas.ts';
import { durationMs } from '../input/short-input.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';
import { findZone } from '../zones/find-zone.ts';
import { listZoneManifests } from '../zones/zone-manifests.ts';
import { checkZoneDomain } from '../zones/naming.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { computePlan } from '../compute-plan.ts';
import { assertZoneFitsVpc } from '../zones/existing-vpc.ts';

interface DrillOptions {
  /** A backup's name, a unique part of it, or `latest` (default). */
  readonly backup?: string | undefined;
  /** The name of the temporary zone. Default: a free one. */
  readonly into?: string | undefined;
  readonly timeoutMs?: number | undefined;
  /** Set if the drill is scheduled. Each run then chooses its own backup and, without `into`, its own zone. */
  readonly cadence?: Cadence | undefined;
}

/** @throws {ClientError} or {ZonewrightError} if the temporary zone could not be built */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name, mapRegistry, ...given }: ParsedShortInput<'RecoveryDrill'>,
  { what, cadence }: PlanningOptions,
): Promise<OperationRequest<'RecoveryDrill'>> {
  const options = { ...given, cadence, timeoutMs: durationMs(given, 'timeout', what) };
  assertValidOptions(options);
  const { timeoutMs = DEFAULT_DRILL_TIMEOUT_MS } = options;
  const { bucket } = context.store;
  const into = allowedNumbers(options.into, zoneNumbersOfAccount(context.environment.zones));
  const { zone, environment, imageId } = await findZone(name, context);
  const source = await findRecoverySource(context, { zone, backup: options.backup });
  const imageIds = [...new Set([source.manifest.imageId, imageId])];
  const [zones, images] = await withAws(context, (aws) =>
    Promise.all([listZoneManifests(aws, bucket), describeImageTags(aws, imageIds)]),
  );
  const known = {
    recoverySource: async () => source,
    zones: async () => zones,
    imageTags: async (id: string) => images.get(id),
  };
  const wanted = { environment, zone, bucket, timeoutMs, into, ...(mapRegistry && { mapRegistry }) };
  // A first plan chooses the temporary zone. A scheduled drill chooses again at each run.
  const { outline: draft } = await computePlan(context, 'RecoveryDrill', wanted, known);
  const input = cadence ? wanted : { ...wanted, backup: draft.backup, into: [draft.spec.zone] };
  const { outline } = await computePlan(context, 'RecoveryDrill', input, known);
  const { spec, facts, domain, backup, hash } = outline;
  const creation = await computePlan(context, 'CreateZone', { zone: outline.zone, spec, facts });
  const where = `the temporary copy of ${zone}`;
  const [naming, quotas] = await withAws(context, (aws) =>
    Promise.all([
      checkZoneDomain(context, aws, facts.accountId, spec, where),
      assertWithinQuotas(aws, context, where, quotaNeedsOf(creation.steps)),
      assertZoneFitsVpc(aws, spec, where),
    ]),
  );
  const costs = monthlyCosts(creation.steps, creation.region, await readPrices(context.prices));
  const isolation = isolationLines(outline, costs, timeoutMs).join('\n');
  return {
    type: 'RecoveryDrill',
    id: drillId(zone),
    question: `Build ${domain} from ${backup}, check it and destroy it?`,
    plan: [
      formatZonePlan(creation, costs, {
        naming,
        quotas: formatQuotaUsage(quotas),
        vpc: spec.network.vpc,
      }).trimEnd(),
      recoveryPlanLines(outline, source, spec.region).join('\n'),
      isolation,
      `drill of ${zone} in ${outline.zone}, plan ${hash.slice(0, 12)}`,
    ].join('\n\n'),
    // Creating a schedule prints no plan, but approves every later drill.
    ...(cadence && { takesAway: isolation }),
    document: { ...outline, costs, timeoutMs, isolation: ISOLATION_NOTES },
    hash,
    input,
    done: drilledText,
  };
}

function assertValidOptions({ backup = LATEST_BACKUP_ALIAS, timeoutMs, cadence }: DrillOptions): void {
  const refuse = (what: string, expectation: string): never => {
    throw new ClientError('usage', `Cannot ${what}`, { expectation });
  };
  if (timeoutMs !== undefined && (timeoutMs < MINUTE || timeoutMs > DAY))
    refuse(`use --timeout ${formatDuration(timeoutMs)}`, 'a duration from 1m to 1d');
  if (cadence && backup !== LATEST_BACKUP_ALIAS)
    refuse(
      `schedule drills of backup "${backup}"`,
      'no backup: each scheduled drill uses the newest proven one',
    );
  if (cadence && cadence.everyMs < MIN_DRILL_INTERVAL_MS)
    refuse(
      `schedule drills ${formatDuration(cadence.everyMs)} apart`,
      `at least ${formatDuration(MIN_DRILL_INTERVAL_MS)} between drills`,
    );
}

/** @param hosted the zone numbers of this AWS account */
function allowedNumbers(into: string | undefined, hosted: readonly number[]): number[] {
  const allowed = hosted.filter(
    (number) => into === undefined || [zoneName(number), String(number)].includes(into),
  );
  if (allowed.length > 0) return allowed;
  throw new ClientError('usage', `Cannot use --into "${into}"`, {
    expectation:
      zoneNameSchema.safeParse(into).error?.issues[0]?.message ??
      `a zone that "environment.zones" assigns to this account: ${hosted.map(zoneName).join(', ')}`,
  });
}

function isolationLines(
  { sourceZone, leftOut, withoutAws = [], spec }: DrillOutline,
  { monthly }: Costs,
  timeoutMs: number,
): string[] {
  const hourly = monthly === null ? 'unknown' : `about $${(monthly / HOURS_PER_MONTH).toFixed(2)} an hour`;
  return [
    'The temporary zone',
    '  takes no traffic: its public ports are closed, and "zone promote" refuses it',
    '  orders no certificates, and has no alerts, backups, zone watch, sign-in or hosts outside EC2',
    `  gives its controllers no IAM role, and does not lock ${sourceZone}`,
    '  does not inherit "network.egress", "network.routes" or "awsRoles"',
    '  runs its pools on demand, and without their extra security groups',
    ...ISOLATION_NOTES.map((note) => `  ${note}`),
    '  services run with their real secrets too, and can reach the internet on ports 80 and 443',
    spec.network.vpc
      ? `  is in ${spec.network.vpc.id}, so services reach private addresses on those two ports too`
      : '  has its own VPC',
    ...Object.entries(leftOut).map(([service, why]) => `  does not start ${service}: ${why}`),
    ...withoutAws.map(
      ({ service }) =>
        `  starts ${service} without its AWS role or key, and only reports whether its pods become ready`,
    ),
    `  is destroyed at the end, also after a failure, an abort or ${formatDuration(timeoutMs)} without an answer from its services`,
    `  costs while it exists: ${hourly}`,
  ];
}

const drilledText = (report: RecoveryReport): string =>
  [
    `${report.sourceZone} was recovered from ${report.backup} in ${recoveryTimeText(report)}`,
    ...recoveredContentLines(report),
    `the temporary ${report.zone} is destroyed; nothing is left`,
  ].join('\n');
