/** A repair that passes an update gives a director another instance, which the update's plan does not know. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { LOCK_MANAGER_MESSAGES } from '../../../domain/lock/messages.ts';
import { withKubernetesVersion } from '../../../domain/zone/state/kubernetes-versions.ts';
import { zoneFacts, zoneSpec } from '../../domain/zone-fixtures.ts';
import { DEFAULT_REPLY } from './cloud.ts';
import { IMAGE_OF_1_36 } from './recovery-responses.ts';
import { SimulatedServer } from './simulated-server.ts';
import { activeZone } from './zones.ts';

const isOnServer = process.env['ZONEWRIGHT_TABLES_ON_SERVER'] === '1';
const Server = isOnServer ? (await import('./server.ts')).Server : SimulatedServer;

let server;
before(async () => {
  server = await Server.open('zone03');
});
after(() => server.close());

const director = { instanceType: 't3.medium', count: 1, etcdVolume: {} };
const settings = { director, kubernetes: { ...zoneSpec().kubernetes, version: '1.35.2' } };
const larger = { spec: zoneSpec({ ...settings, director: { ...director, instanceType: 'm6i.large' } }) };
const upgrade = { spec: withKubernetesVersion(zoneSpec(settings), '1.36.3'), imageId: IMAGE_OF_1_36 };
const REPAIRED = 'i-0aaaaaaaaaaaaaaaa';

for (const [when, call, input, nth = 1] of [
  ['during its backup', 'etcd.snapshot', larger],
  ['during the backup before a Kubernetes upgrade', 'etcd.snapshot', upgrade],
  ['during its changes in place', 'manifest.specify', larger],
  ['while it checks its window', 'window.opens', { ...larger, window: 'daily 00:00-23:59' }, 2],
] as const)
  test(`plans again before its next machine if a repair has passed ${when}`, async () => {
    const world = activeZone(settings);
    const old = world.idOf('machines/director-0/instance');
    const looked = [];
    let calls = 0;
    const repair = async (given) => {
      if (++calls === nth) {
        const repaired = (value) => JSON.parse(JSON.stringify(value).replaceAll(old, REPAIRED));
        [world.things, world.manifest] = [repaired(world.things), repaired(world.manifest)];
        await run.handle.signal(LOCK_MANAGER_MESSAGES.answer, {
          operation,
          kind: 'let pass',
          repair: { machine: 'director-0', operation: 'repair.0', workflowId: 'repair', firstRunId: '0' },
        });
      }
      return call === 'window.opens' ? given.nowMs : DEFAULT_REPLY;
    };
    let operation;
    const run = await server.start({
      type: 'UpdateZone',
      world,
      input: { zone: 'zone03', bucket: 'store', imageId: zoneFacts().imageId, ...input },
      choices: { approve: 'approve' },
      answers: {
        'plan.make': (request) => ((operation ??= request.operation), DEFAULT_REPLY),
        'instance.look': ({ instanceId }) => (looked.push(instanceId), DEFAULT_REPLY),
        [call]: repair,
      },
    });
    const { type, message } = await run.end();
    assert.equal(type, 'done', message);
    assert.deepEqual([looked.includes(REPAIRED), looked.includes(old)], [true, false]);
  });
