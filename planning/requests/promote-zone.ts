import { withAws } from '../../connections/aws.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { areDnsRecordsUnchanged } from '../../domain/zone/dns/environment-records.ts';
import { oldRecordsTtlSeconds, promotionText, type PromotePlan } from '../../domain/plans/zone/promote.ts';
import { formatTable } from '../text/table.ts';
import { readEnvironmentRecord } from '../zones/environment.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { computePlan } from '../compute-plan.ts';

/**
 * Plans pointing the environment's DNS records at a zone, and shows their current targets.
 *
 * @throws {ClientError} if the zone does not exist or is not active
 */
export async function prepare(
  { context }: RequestDependencies,
  { zone: name, withdraw = false, share }: ParsedShortInput<'PromoteZone'>,
): Promise<OperationRequest<'PromoteZone'>> {
  const { bucket } = context.store;
  const { names = [] } = context.environment;
  const manifest = await findActiveZone(name, context);
  const { zone, environment } = manifest;
  const input = { environment, zone, bucket, names, withdraw, ...(share === undefined ? {} : { share }) };
  const plan = await computePlan(context, 'PromoteZone', input, { manifest: async () => manifest });
  const record = await withAws(context, (aws) => readEnvironmentRecord(aws, bucket));
  const { from, to, hash } = plan;
  const isDone = areDnsRecordsUnchanged(plan) && record?.promoted === to && record?.promotion === undefined;
  const already = { zone, ...(from === undefined ? {} : { from }), ...(to === undefined ? {} : { to }) };
  return {
    type: 'PromoteZone',
    id: `promote-${zone}`,
    question: withdraw
      ? `Delete the DNS records that point ${environment} at a zone?`
      : `Point the DNS records of ${environment} at ${zone}${share === undefined ? '' : ` for ${share} % of traffic`}?`,
    plan: isDone ? `*.${environment} already points at ${to ?? 'no zone'}` : planText(plan),
    destroys: withdraw ? [...new Set(plan.before.map((one) => `DNS records of ${one.name}`))] : [],
    document: { ...plan },
    hash,
    input,
    ...(isDone ? { already } : {}),
    done: (result) => promotedText(environment, result),
  };
}

function planText(plan: PromotePlan): string {
  const { records, before, hash } = plan;
  const names = [...new Set([...records, ...before].map((record) => record.name))];
  const seconds = oldRecordsTtlSeconds(plan);
  const checked = (plan.checks ?? []).map(({ domain, port }) => `${domain}:${port}`);
  return [
    `${promotionText(plan)}, plan ${hash.slice(0, 12)}`,
    formatTable(
      ['name', 'current target', 'new target'],
      names.map((name) => [name, targetOf(before, name), targetOf(records, name)]),
    ),
    ...(checked.length === 0
      ? []
      : [`Route 53 health-checks ${checked.join(' and ')}; an unhealthy zone gets no traffic`]),
    `resolvers may cache the old records for ${seconds} s; aborting the operation during that time restores the old records`,
  ].join('\n');
}

const targetOf = (records: PromotePlan['records'], name: string): string =>
  records
    .filter((record) => record.name === name)
    .map(({ type, values, weighted }) =>
      [type, values.join(', '), ...(weighted ? [`(${weighted.weight} %)`] : [])].join(' '),
    )
    .join('; ') || 'nothing';

const promotedText = (environment: string, { from, to, share }: OperationResult<'PromoteZone'>): string =>
  share !== undefined
    ? `*.${environment} sends ${share} % of traffic to ${to} and the rest to ${from}`
    : `*.${environment} points at ${to ?? 'no zone'}${from === undefined || from === to ? '' : `, no longer at ${from}`}`;
