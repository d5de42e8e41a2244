/** Releases bad and good versions of a Deployment in a zone without machines, and sends the measurements to the parent. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkflowHandle } from '@temporalio/client';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { ServiceHarness } from '../../test/services/harness.ts';
import { untilSoaking } from '../../test/services/hollow-service.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { runCommand } from '../../toolchain/run.ts';
import { DEFAULT_DEPLOYMENT, KubernetesUpdates } from '../kubernetes-updates.ts';
import { Measurements } from '../measurement.ts';
import { POD_RANGES } from '../own-network.ts';
import { BAD_RELEASES } from './bad-release.ts';
import { RATE } from './hollow-roll.ts';
import { secondsUntilBack } from '../way-back.ts';
import { HollowDeployment } from '../../test/services/hollow-deployment.ts';

const SIZE = 5;
const OBSERVED_MS = 15_000;
const TIMEOUT_MS = 2_000;

const figures = new Measurements();
const lab = await ServiceHarness.open(await HollowZone.make({ podRanges: POD_RANGES }));
const updates = await KubernetesUpdates.start(lab.zone, [DEFAULT_DEPLOYMENT]);
try {
  await updates.begin(DEFAULT_DEPLOYMENT, SIZE);
  for (const tag of BAD_RELEASES) await measureBadRelease(tag);
  await measureRollback();
  const refused = await Promise.all(
    Array.from({ length: 10 }, (_, at) => rollGoodReleases(`flaky-${at}`, 5)),
  );
  figures.add(
    'good releases refused',
    refused.reduce((sum, one) => sum + one),
    { unit: 'calls', target: 0 },
  );
} finally {
  await lab.close();
}
process.send?.(figures.all(), () => process.exit(0));

function isCommitted(handle: WorkflowHandle): Promise<boolean> {
  return handle.result().then(
    () => true,
    () => false,
  );
}

async function updateDeployment(tag: string): Promise<void> {
  await updates.setVersion(DEFAULT_DEPLOYMENT, SIZE, tag);
  await updates.untilDone(DEFAULT_DEPLOYMENT, SIZE);
  await updates.settle();
}

async function measureBadRelease(tag: string): Promise<void> {
  const service = new HollowDeployment(lab, tag, SIZE);
  await Promise.all([service.deploy('1'), updateDeployment('1')]);
  const url = await updates.url(DEFAULT_DEPLOYMENT, SIZE);
  const loads = {
    zonewright: service.load(RATE, TIMEOUT_MS),
    Deployment: startHttpLoadGenerator({ url, rate: RATE, keepAlive: true, timeoutMs: TIMEOUT_MS }),
  };
  await sleep(1_000);
  const handle = await service.roll(tag, {
    options: { giveUpSeconds: OBSERVED_MS / 1_000 },
  });
  await updates.setVersion(DEFAULT_DEPLOYMENT, SIZE, tag);
  await sleep(OBSERVED_MS);
  await Promise.all(
    Object.entries(loads).map(async ([tool, load]) =>
      figures.add(tool, (await load.stop()).failed, { unit: 'calls', group: tag }),
    ),
  );
  figures.add('committed', Number(await isCommitted(handle)), { unit: 'calls', group: tag, target: 0 });
  process.send?.(tag);
}

async function measureRollback(): Promise<void> {
  const service = new HollowDeployment(lab, 'slow', SIZE);
  await Promise.all([service.deploy('slow-start'), updateDeployment('slow-start')]);
  await updateDeployment('2');
  const kubectl = await obtainToolByName('kubectl');
  const undo = [`--kubeconfig=${lab.zone.kubeconfig}`, 'rollout', 'undo', `deployment/deployment-${SIZE}`];
  const undone = await secondsUntilBack(await updates.url(DEFAULT_DEPLOYMENT, SIZE), () =>
    runCommand(kubectl, undo),
  );
  figures.add('kubectl rollout undo', undone, { unit: 's' });
  for (let round = 0; round < 3; round++) {
    const handle = await service.roll('2');
    await untilSoaking(handle);
    const abort = (): Promise<unknown> =>
      handle.executeUpdate('abort', { args: [{ actor: 'alice', reason: 'benchmark' }] });
    figures.add('abort during the soak', await secondsUntilBack(service.url, abort), {
      unit: 's',
      target: 1,
    });
    await isCommitted(handle);
  }
}

/** Returns how many were refused. */
async function rollGoodReleases(name: string, releases: number): Promise<number> {
  const service = new HollowDeployment(lab, name, 2);
  await service.deploy('flaky-0');
  const load = service.load(RATE / 2);
  let refused = 0;
  for (let release = 1; release <= releases; release++)
    if (!(await isCommitted(await service.roll(`flaky-${release}`)))) refused += 1;
  await load.stop();
  return refused;
}
