/** The activities of all workers, and what becomes of a change that each would make first of all. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import type { Clients } from '../../activities/cloud/aws/clients.ts';
import { fenceReader, cachedLeaseChecks } from '../../activities/cloud/fences.ts';
import {
  createActivities,
  createQueries,
  createPkiActivities,
  createTemporalActivities,
} from '../../activities/index.ts';
import type { ActivitySettings } from '../../activities/settings.ts';
import { createZoneActivities, createZoneQueries } from '../../activities/zone.ts';
import type { Lease } from '../../domain/lock/fence.ts';

export type Activity = (input: object) => Promise<unknown>;

/** By name: acts and effects, which change something, and looks, which may not. */
export function everyActivity(clients: Clients, settings: ActivitySettings) {
  const files = { caFile: 'ca.crt', certFile: 'a.crt', keyFile: 'a.key' };
  const access = {
    kubernetes: { server: 'https://127.0.0.1:1', ...files },
    etcd: { endpoints: [], ...files },
    discovery: { endpoints: [], ...files },
    backups: { s3: clients.s3, scratch: { folder: '/nonexistent', etcd: 'etcd', etcdutl: 'etcdutl' } },
  };
  const permits = cachedLeaseChecks(fenceReader(clients.s3, settings.bucket));
  const all = {
    ...createActivities(clients, settings),
    ...createPkiActivities(clients, settings),
    ...createTemporalActivities(clients, {} as Client, settings),
    ...createZoneActivities(access, { ...settings, permits }),
  };
  const looks = { ...createQueries(clients, {}, settings), ...createZoneQueries(access) };
  const isLook = ([name]: [string, unknown]) => name in looks || /\.(describe|ready)$/.test(name);
  const entries = Object.entries(all) as [string, Activity][];
  return {
    looks: Object.fromEntries(entries.filter(isLook)),
    changing: Object.fromEntries(entries.filter((entry) => !isLook(entry))),
  };
}

/** What an activity hears that makes a change as the first thing that it does. It does nothing else. */
export async function changeWithin(
  [activityType, activity]: readonly [string, Activity],
  lease: Lease,
  change: () => Promise<unknown>,
): Promise<string> {
  let heard: Promise<string> | undefined;
  let isAtWork = false;
  const current = mock.method(Context, 'current', () => {
    if (isAtWork) return { info: { activityType } };
    isAtWork = true;
    heard = change().then(() => 'it may', String);
    throw new Error('enough');
  });
  const ended = activity({ lease });
  current.mock.restore();
  await assert.rejects(ended);
  return (await heard) ?? 'it was never at work';
}
