/** Reads etcd's size and alarms outside an operation's failure policy: for plans, and after a scheduled backup. */
import { z } from 'zod';
import { ETCD_CLUSTERS } from '../../domain/etcd/clusters.ts';
import type { EtcdUsage } from '../../domain/etcd/upkeep.ts';
import { parse } from '../../domain/input/parse.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';

const usageInput = z.strictObject({ zone: z.string().min(1) });

/** Returns the usage of each of a zone's etcd clusters. A read-only workflow, like those in `zone/inspect.ts`. */
export async function inspectEtcdUsage(raw: unknown): Promise<EtcdUsage[]> {
  const { zone } = parse(usageInput, raw, 'the input of LookAtEtcd');
  return Promise.all(
    ETCD_CLUSTERS.map((cluster) =>
      scheduleReadOnlyActivity['etcd.usage'](
        { cluster },
        {
          scheduleToCloseTimeout: '15 seconds',
          retry: { maximumAttempts: 3 },
          summary: `reading the size and alarms of the ${cluster} etcd`,
        },
        zone,
      ),
    ),
  );
}
