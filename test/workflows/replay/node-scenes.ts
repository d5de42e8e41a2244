/** Records waves, a maintenance window, a spot interruption, a repair and autoscaling, in a sandbox zone that runs a service. */
import type { Client } from '@temporalio/client';
import { withTemporal } from '../../../connections/session.ts';
import { DAY } from '../../../domain/durations.ts';
import { spotWatchWorkflowId } from '../../../domain/zone/automation/spot.ts';
import { awsProxy, good, until } from '../../system/cli.ts';
import { kubectl, machinesOf, powerCut } from '../../system/machines.ts';
import { whileJoinAsks } from '../../zone/asking-join.ts';
import { startBeforeWindow } from '../../zone/node-operations/waves.ts';
import { OwnZone } from '../../zone/own-zone.ts';
import { recordHistory, recordLatest, runsOf } from './histories.ts';
import { updateWithBlockedDrain } from '../../zone/blocked-drain.ts';
import { applyOn, dedicatedPool, deploymentFor } from '../../zone/demand.ts';

export async function recordNodes(): Promise<void> {
  const zone = new OwnZone(9);
  await zone.create({
    'director.etcdVolume': {},
    'workers.0': { instanceType: 't3.medium', count: 3, maxSurge: 2, spot: true },
  });
  await zone.serve(3);
  await withTemporal(async ({ client }) => {
    await interruptNode(client, zone);
    await zone.update({ 'workers.0.spot': undefined });
    await recordLatest(client, 'UpdateZone-in-waves');
    await zone.update({ 'director.instanceType': 't3.large' });
    await recordLatest(client, 'UpdateZone-only-director');
    await repairNode(client, zone);
    await scalePool(client, zone);
    await startBeforeWindow(zone, DAY);
    const update = client.workflow.getHandle(`update-${zone.name}`);
    await good('op', 'abort', update.workflowId, '--yes', '--reason', 'recorded');
    await update.result().catch(() => undefined);
    console.log(await recordHistory('UpdateZone-aborted-before-its-window', update));
  });
  await zone.destroy();
}

async function interruptNode(client: Client, zone: OwnZone): Promise<void> {
  const { id } = await zone.machine('worker-0');
  const [watch] = await runsOf(client, `WorkflowId = '${spotWatchWorkflowId(zone.name)}'`);
  await awsProxy().interrupt([id], 120);
  const interruption = client.workflow.getHandle(`spot-${zone.name}-${id}`);
  await until('the interruption to be noticed', 120, async () => Boolean(await interruption.describe()));
  await interruption.result();
  console.log(await recordHistory('SpotWatch-interrupted', watch!));
  console.log(await recordHistory('SpotInterruption-replaced', interruption));
}

async function repairNode(client: Client, zone: OwnZone): Promise<void> {
  await zone.update({ selfReplace: { afterSeconds: 1 } });
  const [node] = (await machinesOf(zone.name, 'worker-*')).values();
  await powerCut(node!);
  await zone.waitForWatch('the stopped node', ({ off }) => off.length === 1);
  await zone.waitForWatch('its repair', ({ off, because }) => off.length === 0 && because === undefined);
  const [repair] = await runsOf(client, `WorkflowType = 'NodeReplace'`);
  console.log(await recordHistory('NodeReplace-repaired', repair!));
  const { workflowId, runId } = (await repair!.describe()).parentExecution!;
  console.log(await recordHistory('ZoneWatch-replaced', client.workflow.getHandle(workflowId, runId)));
}

async function scalePool(client: Client, zone: OwnZone): Promise<void> {
  await zone.update({ 'workers.1': dedicatedPool('batch', { instanceType: 't3.small', max: 6 }) });
  for (const [replicas, prefix, name] of [
    [1, 'scale-up', 'NodeJoin-scaled-up'],
    [0, 'scale-down', 'NodeRemove-scaled-down'],
  ] as const) {
    await applyOn(await zone.machine('border-0'), deploymentFor('batch', 'report', { replicas }));
    const query = `WorkflowId STARTS_WITH '${prefix}-' AND ExecutionStatus = 'Completed'`;
    const run = await until(name, 300, async () => (await runsOf(client, query))[0], 2_000);
    console.log(await recordHistory(name, run));
  }
  await scaleBesideQuestion(client, zone);
  await updateWithBlockedDrain(zone, 'batch', 2, { 'workers.1.spot': true });
  await recordLatest(client, 'UpdateZone-beside-scale-ups');
  await kubectl(await zone.machine('border-0'), 'delete', 'deployment/guarded');
  await zone.update({ 'workers.1': undefined });
  const watch = client.workflow.getHandle(`pool-watch-${zone.name}`);
  await watch.result();
  console.log(await recordHistory('PoolWatch-scaled', watch));
}

/** The pool's first machine has no network, so the watch leaves that join behind after five minutes. */
async function scaleBesideQuestion(client: Client, zone: OwnZone): Promise<void> {
  const border = await zone.machine('border-0');
  const before = await machinesOf(zone.name);
  await applyOn(border, deploymentFor('batch', 'report'));
  const launched = async () => [...(await machinesOf(zone.name))].find(([name]) => !before.has(name));
  const [, broken] = await until('a new machine', 90, launched, 300);
  await awsProxy().links([broken.id], false);
  const [slow] = await runsOf(client, `WorkflowId STARTS_WITH 'scale-up-'`);
  await slow!.result().catch(() => undefined);
  await whileJoinAsks([zone.name, '--role', 'director'], ['t3.large'], async (join) => {
    await kubectl(border, 'rollout', 'status', 'deployment/report', '--timeout=240s');
    await good('op', 'decide', join.workflowId, 'retry');
    await until('the second question', 120, async () =>
      (await join.query('explain')).question?.id.startsWith('failure-2'),
    );
    await good('op', 'abort', join.workflowId, '--yes', '--reason', 'recorded');
    await join.result().catch(() => undefined);
    console.log(await recordHistory('NodeJoin-director-beside-scale-up', join));
  });
  console.log(await recordHistory('NodeJoin-slow-scale-up', slow!));
  const { workflowId, runId } = (await slow!.describe()).parentExecution!;
  console.log(
    await recordHistory('PoolWatch-beside-slow-join', client.workflow.getHandle(workflowId, runId)),
  );
  await kubectl(border, 'delete', 'deployment/report');
}
