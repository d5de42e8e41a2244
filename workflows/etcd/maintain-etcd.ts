/**
 * MaintainEtcd: frees space in a zone's two etcd clusters. It holds the zone lock, so no director changes meanwhile.
 * Nothing has an undo, and the operation can be repeated at any point.
 *
 * `defrag`: defragment each member for which that is worthwhile.
 *
 * `disarm`, for each cluster that has an alarm:
 * 1. Clear CORRUPT, if the input allows it.
 * 2. For NOSPACE: compact, defragment every member, check that there is room, and clear the alarm.
 */
import { ZonewrightError } from '../../domain/errors.ts';
import { ETCD_CLUSTERS, type EtcdCluster } from '../../domain/etcd/clusters.ts';
import {
  corruptionRemedy,
  hasAlarm,
  whyStillFull,
  type EtcdUsage,
  type DefragmentedMember,
} from '../../domain/etcd/upkeep.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { defragmentEtcd } from '../shared/defragment.ts';
import type { MaintainEtcdResult } from '../../domain/operations/etcd.ts';

const VERBS = { defrag: 'defragment', disarm: 'clear the alarms of' } as const;

export const maintainEtcd = (raw: unknown): Promise<MaintainEtcdResult> =>
  runOperation(operations.MaintainEtcd, raw, {
    async plan(operation, input) {
      const plan = await makePlan(operation, 'MaintainEtcd', input);
      return { plan, hash: plan.hash, action: `${VERBS[input.task]} the etcd of ${plan.domain}` };
    },

    async apply(operation, input, { zone, task, force, corrupt }) {
      const deadline = Date.now() + input.limitMs;
      const clusters = input.cluster === undefined ? ETCD_CLUSTERS : [input.cluster];
      const usages = await Promise.all(clusters.map((cluster) => readUsage(operation, zone, cluster)));
      const corrupted = usages.find((usage) => hasAlarm(usage, 'CORRUPT'));
      if (corrupted !== undefined && !corrupt)
        throw new ZonewrightError(
          'Conflict',
          `Cannot ${VERBS[task]} the ${corrupted.cluster} etcd: it has a CORRUPT alarm; ${corruptionRemedy(zone, corrupted)}`,
        );
      const defragmented: DefragmentedMember[] = [];
      for (const usage of usages) {
        const members = await (task === 'defrag'
          ? defragmentEtcd(operation, zone, usage.cluster, { force, deadline })
          : disarm(operation, input, usage, deadline));
        defragmented.push(...members);
      }
      const alarms = usages.flatMap(({ cluster, alarms: own }) =>
        own.map((alarm) => ({ cluster, ...alarm })),
      );
      return { zone, defragmented, cleared: task === 'disarm' ? alarms : [] };
    },
  });

async function disarm(
  operation: Operation,
  { zone, force }: InputOf<'MaintainEtcd'>,
  usage: EtcdUsage,
  deadline: number,
): Promise<DefragmentedMember[]> {
  const { cluster } = usage;
  const clear = (alarm: string) =>
    operation.mutate['etcd.disarm'](
      { cluster, alarms: [alarm] },
      `clearing ${alarm} in the ${cluster} etcd`,
      zone,
    );
  // CORRUPT comes first, because etcd refuses to compact while it is active.
  if (hasAlarm(usage, 'CORRUPT')) await clear('CORRUPT');
  if (!hasAlarm(usage, 'NOSPACE')) return [];
  const options = { force: true, compact: true, skipDown: force, deadline };
  const defragmented = await defragmentEtcd(operation, zone, cluster, options);
  const problem = whyStillFull(zone, await readUsage(operation, zone, cluster));
  if (problem !== undefined)
    throw new ZonewrightError('GateFailed', `Cannot clear NOSPACE in the ${cluster} etcd: ${problem}`);
  await clear('NOSPACE');
  return defragmented;
}

const readUsage = (operation: Operation, zone: string, cluster: EtcdCluster): Promise<EtcdUsage> =>
  operation.read['etcd.usage']({ cluster }, `reading the size and alarms of the ${cluster} etcd`, zone);
