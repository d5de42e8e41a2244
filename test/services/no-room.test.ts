/** Both kinds of workload in a full zone and under a full quota, with a real scheduler and quota controller. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until, untilValue } from '../waiting.ts';
import { control } from '../workflows/toy-runtime.ts';
import { abort, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { HollowDeployment } from './hollow-deployment.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const CANARY = { strategy: { canary: { traffic_percent: [25, 50] } } };
const uidsOf = async (app) => (await app.list('pods')).map(({ metadata }) => metadata.uid);
const questionOf = async (handle) =>
  (
    await untilValue(
      () => handle.query('explain'),
      ({ question }) => question !== undefined,
      120,
      500,
    )
  ).question;
const decide = (handle, { id }, choice) => control({ handle }, 'decide', { question: id, choice });

/** Each leaves room for this many pods of a Deployment. A resource of its own fills the zone for one test alone. */
const LIMITS = {
  async zone({ app, name, container }, pods) {
    container.resources = { limits: { [`example.test/${name}`]: 1 } };
    const room = { [`example.test/${name}`]: pods };
    const patch = JSON.stringify({ status: { capacity: room, allocatable: room } });
    await app.kubectl('patch', 'node', (await app.names('nodes'))[0], '--subresource=status', '-p', patch);
  },
  async quota({ app }, pods) {
    await app.kubectlApply([
      { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'full' }, spec: { hard: { pods } } },
    ]);
    await app.kubectl('wait', 'quota/full', `--for=jsonpath={.status.hard.pods}=${pods}`, '--timeout=60s');
  },
};

suite('without room for new pods', { concurrency: 6 }, () => {
  test('numbered instances wait and ask, and no old instance stops', async () => {
    const web = new HollowService(lab, 'web', 4);
    const app = new TestApplication(lab, 'default');
    // The zone has two nodes with 100 CPUs each.
    const sized = (tag, cpu) => ({
      containers: [{ name: 'web', image: `web:${tag}`, port: 8080, resources: { cpu } }],
    });
    await web.deploy('1', sized('1', 45));
    const old = await uidsOf(app);
    for (const cpu of [45, 1]) {
      if (cpu === 1) await LIMITS.quota({ app }, 4);
      for (const strategy of [{}, CANARY]) {
        const settings = {
          with: { ...sized('2', cpu), ...strategy },
          options: { giveUpSeconds: 10 },
          onFailure: 'ask',
        };
        const handle = await web.roll('2', settings);
        assert.match((await questionOf(handle)).text, cpu === 1 ? /exceeded quota/ : /Insufficient cpu/);
        await abort(handle);
        assert.deepEqual([await uidsOf(app), await web.answers(4)], [old, { 1: 4 }]);
      }
    }
  });

  for (const [where, limit] of Object.entries(LIMITS)) {
    const running = async (name) => {
      const web = new HollowDeployment(lab, `${where}-${name}`, 4);
      await limit(web, 4);
      await web.deploy('1');
      return web;
    };

    test(`a Deployment's canary asks at each step that does not fit its ${where}, and stops no old pod`, async () => {
      const web = await running('canary');
      const old = await uidsOf(web.app);
      const handle = await web.roll('2', { with: CANARY, onFailure: 'ask', options: { soakSeconds: 1 } });
      for (const [text, room] of [
        [/room for only 0 of its 1 pods/, 5],
        [/with 25% of the traffic/],
        [/room for only 1 of its 2 pods/, 6],
        [/with 25% of the traffic/],
        [/with 50% of the traffic/],
      ] as const) {
        const question = await questionOf(handle);
        assert.match(question.text, text);
        assert.deepEqual(
          (await uidsOf(web.app)).filter((uid) => old.includes(uid)),
          old,
        );
        if (room) await limit(web, room);
        await decide(handle, question, room ? 'retry' : 'continue');
      }
      assert.deepEqual((await handle.result()).checks[0], { service: web.name, check: 'canary' });
      assert.deepEqual(await web.app.serving(), ['2', '2', '2', '2']);
    });

    test(`a Deployment in a full ${where} is released and taken back without a failed request`, async (t) => {
      const web = await running('good');
      const load = web.load(10);
      t.after(() => load.stop());
      const handle = await web.roll('2', { options: { soakSeconds: 300 } });
      await until(
        'both versions to get requests',
        90,
        async () => Object.keys(await web.answers(6)).length === 2,
      );
      await untilSoaking(handle);
      await abort(handle);
      assert.deepEqual(await web.app.serving(), ['1', '1', '1', '1']);
      await web.deploy('3');
      assert.deepEqual([await web.app.serving(), (await load.stop()).errors], [['3', '3', '3', '3'], {}]);
    });

    for (const tag of ['errors', 'hanging', 'crash-loop', 'late-crash', 'flapping'])
      test(`a bad Deployment (${tag}) in a full ${where} is taken back`, async (t) => {
        const web = await running(tag);
        const load = web.load(15);
        t.after(() => load.stop());
        await assert.rejects((await web.roll(tag)).result(), ({ cause }) => {
          assert.match(
            cause.message,
            /(new instances failed|cannot run|did not stay healthy).*everything was undone/s,
          );
          return true;
        });
        assert.deepEqual(await web.app.serving(), ['1', '1', '1', '1']);
      });
  }
});
