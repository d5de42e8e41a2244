import { ClientError } from '../../connections/errors.ts';
import {
  alarmLines,
  corruptionRemedy,
  formatDatabaseSize,
  hasAlarm,
  membersToDefragment,
  whyNotDefragmentNow,
  withoutDownMembers,
  WORTHWHILE,
  type EtcdMemberUsage,
  type EtcdUsage,
} from '../../domain/etcd/upkeep.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { etcdMaintenanceId, type EtcdMaintenanceRequest } from '../../domain/plans/etcd/maintain-etcd.ts';
import { queryEtcdUsage } from '../etcd/usage.ts';
import { invalidKey } from '../input/short-input.ts';
import { formatTable } from '../text/table.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies, PlanningOptions } from '../sources.ts';
import { computePlan } from '../compute-plan.ts';

/** Plans defragmenting a zone's etcd, or clearing its alarms. @throws {ClientError} if that is not safe now */
export async function prepare(
  { context, temporal }: RequestDependencies,
  { zone: name, task, force = false, corrupt = false }: ParsedShortInput<'MaintainEtcd'>,
  { what }: PlanningOptions,
): Promise<OperationRequest<'MaintainEtcd'>> {
  if (corrupt && task !== 'disarm') throw invalidKey(what, 'corrupt', corrupt, 'only with the task "disarm"');
  const manifest = await findActiveZone(name, context);
  await assertSupportedZone(context, manifest, 'MaintainEtcd');
  const { zone, domain, environment } = manifest;
  const input = { environment, zone, bucket: context.store.bucket, task, force, corrupt };
  const plan = await computePlan(context, 'MaintainEtcd', input, { manifest: async () => manifest });
  const { hash } = plan;
  const usages = await queryEtcdUsage(await temporal(), zone);
  const { text, hasWork } = previewEtcdMaintenance(zone, input, usages);
  const nothingToDo =
    task === 'disarm'
      ? `the etcd of ${domain} has no alarms`
      : `no etcd member of ${domain} would shrink by ${WORTHWHILE.share * 100}% and ${formatDatabaseSize(WORTHWHILE.bytes)}; --force defragments them anyway`;
  const title = `${task === 'defrag' ? 'defragment' : 'clear the alarms of'} the etcd of ${domain}`;
  return {
    type: 'MaintainEtcd',
    id: etcdMaintenanceId(zone, task),
    question: `${task === 'defrag' ? 'Defragment' : 'Clear the alarms of'} the etcd of ${domain}?`,
    plan: `${hasWork ? `${title}, plan ${hash.slice(0, 12)}` : nothingToDo}\n${text}`,
    document: { ...plan, etcd: usages },
    hash,
    input,
    ...(hasWork ? {} : { already: { zone, defragmented: [], cleared: [] } }),
    done: (result) => resultLines(result).join('\n') || nothingToDo,
  };
}

/** Describes what the operation would do to each member. @throws {ClientError} if it would refuse */
export function previewEtcdMaintenance(
  zone: string,
  request: EtcdMaintenanceRequest,
  usages: readonly EtcdUsage[],
): { readonly text: string; readonly hasWork: boolean } {
  const clusters = usages.map((usage) => ({ usage, chosen: chooseMembers(zone, request, usage) }));
  const rows = clusters.flatMap(({ usage, chosen }) =>
    [...chosen, ...usage.members.filter((member) => !chosen.includes(member))].map((member) => {
      const { name, isLeader, database } = member;
      const sizes = [database?.sizeBytes, database?.usedBytes, database?.quotaBytes];
      const action = request.task === 'defrag' ? 'defragment' : 'compact, defragment';
      return [
        usage.cluster,
        isLeader ? `${name} (leader)` : name,
        ...sizes.map((bytes) => (bytes === undefined ? '' : formatDatabaseSize(bytes))),
        chosen.includes(member) ? action : 'skip',
      ];
    }),
  );
  const pauses = clusters.flatMap(({ usage: { cluster, members }, chosen }) => {
    if (chosen.length === 0) return [];
    return members.length === 1
      ? `the ${cluster} etcd has one member, so it serves no requests until that member is done`
      : `each member of the ${cluster} etcd pauses in turn; the others keep serving`;
  });
  const alarms = usages.flatMap(alarmLines);
  const isDisarm = request.task === 'disarm';
  const text = [
    formatTable(['etcd', 'member', 'size', 'in use', 'quota', 'action'], rows),
    ...pauses,
    ...alarms.map((line) =>
      isDisarm ? `clear the ${line}` : `${line}; "zonewright etcd disarm ${zone}" clears it`,
    ),
  ].join('\n');
  return { text, hasWork: (isDisarm ? alarms : pauses).length > 0 };
}

function chooseMembers(
  zone: string,
  { task, force, corrupt }: EtcdMaintenanceRequest,
  usage: EtcdUsage,
): EtcdMemberUsage[] {
  const { cluster } = usage;
  if (hasAlarm(usage, 'CORRUPT') && !corrupt)
    throw new ClientError(
      'refused',
      `The ${cluster} etcd has a CORRUPT alarm: ${corruptionRemedy(zone, usage)}`,
    );
  if (task === 'disarm' && !hasAlarm(usage, 'NOSPACE')) return [];
  const considered = task === 'disarm' && force ? withoutDownMembers(usage) : usage;
  const chosen = membersToDefragment(considered, force || task === 'disarm');
  const problem = whyNotDefragmentNow(considered);
  if (chosen.length === 0 || problem === undefined) return chosen;
  const hint = task === 'disarm' && !force ? '; --force skips members that are not responding' : '';
  throw new ClientError('refused', `Cannot defragment the ${cluster} etcd now: ${problem}`, {
    expectation: `all members to be healthy${hint}`,
  });
}

const resultLines = ({ defragmented, cleared }: OperationResult<'MaintainEtcd'>): string[] => [
  ...defragmented.map(
    ({ cluster, member, beforeBytes, afterBytes }) =>
      `defragmented ${member} of the ${cluster} etcd: ${formatDatabaseSize(beforeBytes)} to ${formatDatabaseSize(afterBytes)}`,
  ),
  ...cleared.map(({ cluster, member, alarm }) => `cleared ${alarm} on ${member} of the ${cluster} etcd`),
];
