/** Records the rolls that the demo does not have, in a zone without machines. */
import assert from 'node:assert/strict';
import { rollOptionsSchema } from '../../../domain/services/spec/roll-options.ts';
import { HollowZone } from '../../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from '../../services/harness.ts';
import { HollowService } from '../../services/hollow-service.ts';
import { application, deployment, hook, job } from '../../services/manifest-fixtures.ts';
import { control, waitForQuestion } from '../toy-runtime.ts';
import { recordHistory } from './histories.ts';
import { published, TestApplication } from '../../services/applications.ts';

const options = rollOptionsSchema.parse({ soakSeconds: 1 });

export async function recordServices(): Promise<void> {
  const lab = await ServiceHarness.open(await HollowZone.make());
  try {
    const web = new HollowService(lab, 'web');
    await web.deploy('1');
    await rollBadRelease(web);
    await rollCanary(web);
    await releaseApplication(lab);
  } finally {
    await lab.close();
  }
}

async function rollBadRelease(web) {
  const handle = await web.roll('late-crash', { options: { soakSeconds: 300 } });
  await assert.rejects(handle.result());
  console.log(await recordHistory('RollingServiceUpdate-bad-release', handle));
}

async function rollCanary(web) {
  const canary = { traffic_percent: [5, 50] };
  const handle = await web.roll('2', { options: { soakSeconds: 1 }, with: { strategy: { canary } } });
  for (const _ of canary.traffic_percent) {
    const { id } = await waitForQuestion({ handle });
    await control({ handle }, 'decide', { question: id, choice: 'continue' });
  }
  await handle.result();
  console.log(await recordHistory('RollingServiceUpdate-canary', handle));
}

async function releaseApplication(lab) {
  const app = new TestApplication(lab, 'store');
  const more = published('store');
  const spec = { strategy: { rollingUpdate: { maxSurge: '100%' } } };
  const version = (tag) => [
    ...application('store', { tag, spec }),
    deployment('jobs'),
    hook(job('migrate'), 'pre-upgrade'),
  ];
  await app.apply(version('1'), { more });
  const applied = await app.start(version('2'), { more, options });
  await applied.result();
  console.log(await recordHistory('ApplyServices-application', applied));
  const failed = await app.start(version('late-crash'), { more, options: { soakSeconds: 300 } });
  await assert.rejects(failed.result());
  console.log(await recordHistory('ApplyServices-bad-application', failed));
  const { handle } = await app.change('jobs', { restart: true });
  console.log(await recordHistory('RollingServiceUpdate-application', handle));
  const batched = await app.start(version('3'), { more, options: { ...options, batch: 1 } });
  await batched.result();
  console.log(await recordHistory('ApplyServices-application-in-batches', batched));
  const strategy = { canary: { traffic_percent: [50], pause_seconds: 2 } };
  const database = { ...deployment('db'), kind: 'StatefulSet' };
  const tried = await app.start([...version('4'), database], {
    more: published('store', { strategy }),
    options,
  });
  await tried.result();
  console.log(await recordHistory('ApplyServices-application-canary', tried));
}
