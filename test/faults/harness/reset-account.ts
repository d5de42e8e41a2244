/** Deletes whatever a failed test left in the account, keeping only images and records. */
import { MockActivityEnvironment } from '@temporalio/testing';
import { createAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { createActivities } from '../../../activities/index.ts';
import { DnsLookup } from '../../../connections/dns-lookup.ts';
import { withAws } from '../../../connections/aws.ts';
import { listZoneManifests } from '../../../planning/zones/zone-manifests.ts';
import type { Laboratory } from './laboratory.ts';
import { runPhase } from './run.ts';
import { clearImages, prepareDestroy } from './scenarios.ts';

/** Needs a running Temporal worker. */
export async function resetAccount(lab: Laboratory): Promise<void> {
  await lab.front.clearFaults();
  await terminateAll(lab);
  const { bucket } = lab.context.store;
  const manifests = await withAws(lab.context, (aws) => listZoneManifests(aws, bucket));
  const remaining = manifests.filter(({ state }) => state !== 'destroyed');
  const ends = remaining.map(({ zone }) => prepareDestroy(lab, zone, `restore-${zone}-${Date.now()}`));
  await runPhase(lab, await Promise.all(ends), []);
  await clearImages(lab);
  await sweepAll(lab);
}

async function terminateAll({ temporal }: Laboratory): Promise<void> {
  for await (const { workflowId } of temporal.workflow.list({ query: "ExecutionStatus = 'Running'" }))
    await temporal.workflow.getHandle(workflowId).terminate('left by a test that failed');
}

/** Deletes all resources that are tagged with an operation, except images. */
async function sweepAll({ context, front }: Laboratory): Promise<void> {
  const items = await front.inventory();
  const left = items.filter(({ kind }) => kind !== 'image' && kind !== 'snapshot');
  const operations = new Set(left.flatMap(({ tags }) => tags['zonewright:operation'] ?? []));
  if (operations.size === 0) return;
  const clients = createAwsClients({ ...context.aws, requestTimeoutMs: 10_000 });
  const timeouts = { consistencyWindowMs: 0, pollMs: 500, requestTimeoutMs: 10_000 };
  const activities = createActivities(clients, {
    ...timeouts,
    bucket: context.store.bucket,
    dns: new DnsLookup(),
  });
  const kept = items.filter(({ kind }) => kind === 'image').map(({ id }) => id);
  try {
    for (const operation of operations)
      await new MockActivityEnvironment().run(() =>
        activities['sweep.remove']({ scope: { operation }, kept, lease: { none: 'reset-account' } }),
      );
  } finally {
    for (const client of Object.values(clients)) client.destroy();
  }
}
