/** Helpers that list the activities of all workers and test whether each may send a mutating request. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import type { WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createFencingTokenReader, createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import {
  createActivities,
  createAwsQueries,
  createPkiActivities,
  createTemporalActivities,
} from '../../activities/index.ts';
import type { ActivitySettings } from '../../activities/settings.ts';
import { createZoneActivities, createZoneQueries } from '../../activities/zone.ts';
import type { Lease } from '../../domain/lock/fence.ts';

export type Activity = (input: object) => Promise<unknown>;

/** Returns all activities by name: `queries` are read-only, `mutations` are mutations and resource handlers. */
export function everyActivity(clients: WorkerAwsClients, settings: ActivitySettings) {
  const files = { caFile: 'ca.crt', certFile: 'a.crt', keyFile: 'a.key' };
  const access = {
    kubernetes: { server: 'https://127.0.0.1:1', ...files },
    etcd: { endpoints: [], ...files },
    discovery: { endpoints: [], ...files },
    backups: { s3: clients.s3, scratch: { folder: '/nonexistent', etcd: 'etcd', etcdutl: 'etcdutl' } },
  };
  const permits = createZoneLockCheckCache(createFencingTokenReader(clients.s3, settings.bucket));
  const all = {
    ...createActivities(clients, settings),
    ...createPkiActivities(clients, settings),
    ...createTemporalActivities(clients, {} as Client, settings),
    ...createZoneActivities(access, { ...settings, permits }),
  };
  const queries = { ...createAwsQueries(clients, {}, settings), ...createZoneQueries(access) };
  const isQuery = ([name]: [string, unknown]) =>
    name in queries ||
    [
      'automation.missing',
      'border.grantAdmin',
      'manifests.inspect',
      'objects.plan',
      'pools.belowMaximum',
      'pools.look',
      'recovery.keyOpens',
      'restores.open',
      'schedule.matches',
      'secrets.open',
      'watch.enabled',
    ].includes(name) ||
    // The wait for an application also scales its trials.
    (/\.(describe|ready)$/.test(name) && name !== 'application.ready');
  const entries = Object.entries(all) as [string, Activity][];
  return {
    queries: Object.fromEntries(entries.filter(isQuery)),
    mutations: Object.fromEntries(entries.filter((entry) => !isQuery(entry))),
  };
}

/** Runs `change` at the start of an activity, aborts the activity, and returns the change's error or "allowed". */
export async function changeWithin(
  [activityType, activity]: readonly [string, Activity],
  lease: Lease,
  change: () => Promise<unknown>,
): Promise<string> {
  let outcome: Promise<string> | undefined;
  let hasStarted = false;
  const current = mock.method(Context, 'current', () => {
    if (hasStarted) return { info: { activityType } };
    hasStarted = true;
    outcome = change().then(() => 'allowed', String);
    throw new Error('enough');
  });
  const ended = activity({ lease });
  current.mock.restore();
  await assert.rejects(ended);
  return (await outcome) ?? 'the activity never started';
}
