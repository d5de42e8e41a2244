/** A release whose activities run twice, and one that is aborted at each of its steps, in a zone without machines. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { eventually } from '../waiting.ts';
import { control } from '../workflows/toy-runtime.ts';
import { published, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { application, deployment, hook, job, object } from './manifest-fixtures.ts';

/** By application: what happens after each of its activities on the border. */
const disturbances = new Map();
let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
  lab.afterActivity = async (activity, input, runAgain) => {
    const name = input.application ?? (input.release ?? input.request ?? input.plan)?.application;
    await disturbances.get(name)?.(activity, runAgain);
  };
});
after(() => lab.close());

/** One Deployment has a full trial, one a partial trial and one none. */
const version = (name, tag) => [
  ...application(name, { tag, colour: tag, spec: { strategy: { rollingUpdate: { maxSurge: '100%' } } } }),
  deployment(`${name}-partial`, { tag }),
  deployment(`${name}-recreated`, { tag, spec: { replicas: 1, strategy: { type: 'Recreate' } } }),
  object('ConfigMap', `only-${tag}`, { data: { tag } }),
  hook(job('migrate', tag), 'pre-upgrade', { 'helm.sh/hook-delete-policy': 'hook-succeeded' }),
];

async function assertRuns(app, tag) {
  const name = app.namespace;
  await eventually(
    async () =>
      assert.deepEqual(
        [(await app.serving()).join(''), (await app.list('pods', 'app')).length],
        [tag.repeat(5), 5],
      ),
    60,
    500,
  );
  const { hasChanges, text } = await app.plan(version(name, tag), { more: published(name) });
  assert.equal(hasChanges, false, text);
  assert.deepEqual(
    (await app.list('deployments')).filter(({ spec }) => spec.paused),
    [],
  );
  assert.equal(
    await app.kubectl(
      'get',
      'secrets',
      '-n',
      'kube-system',
      '-l',
      `zonewright.dev/application=${name}`,
      '-o=name',
    ),
    '',
  );
}

/** Releases the second version under load. Returns whether it was committed. */
async function release(name, disturb) {
  const app = new TestApplication(lab, name);
  const more = published(name);
  await app.apply(version(name, '1'), { more });
  const load = app.load(name, 10);
  const planned = await app.plan(version(name, '2'), { more });
  const starting = Promise.withResolvers();
  disturbances.set(name, async (activity, runAgain) => disturb(activity, runAgain, await starting.promise));
  const handle = await app.start([], { planned });
  starting.resolve(handle);
  const outcome = await handle.result().then(
    () => 'committed',
    ({ cause }) => cause.message,
  );
  disturbances.delete(name);
  try {
    await assertRuns(app, outcome === 'committed' ? '2' : '1');
  } finally {
    const { sent, failed } = await load.stop();
    assert.deepEqual([sent > 0, failed], [true, 0]);
  }
  return outcome;
}

suite('a disturbed release', { concurrency: 3 }, () => {
  test('every activity can run twice', async () => {
    assert.equal(await release('twice', (_activity, runAgain) => runAgain()), 'committed');
  });

  const STEPS = ['-release.create', '.hooks', '.start', '.ready', '.shift', '.handOver'];
  for (const [at, step] of STEPS.entries())
    test(`an abort after application${step} puts everything back, also if its undo runs twice`, async () => {
      let isAborted = false;
      const outcome = await release(`abort${at}`, async (activity, runAgain, handle) => {
        if (isAborted && /goBack|delete/.test(activity)) await runAgain();
        if (isAborted || activity !== `application${step}`) return;
        isAborted = true;
        await control({ handle }, 'abort', {});
      });
      assert.match(outcome, /^Aborted/);
    });
});
