/** What a roll decides about a release, with real controllers, agents and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withDiscoveryEtcd } from '../../activities/cloud/etcd/discovery.ts';
import { connectKubernetes } from '../../activities/cloud/kubernetes/client.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until, untilValue, deadlineMs } from '../waiting.ts';
import { control } from '../workflows/toy-runtime.ts';
import { ServiceHarness } from './harness.ts';
import { HollowService, untilSoaking } from './hollow-service.ts';
import { HollowDeployment } from './hollow-deployment.ts';

let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const LONG = { soakSeconds: 300 };
const namespace = 'default';
const core = () => connectKubernetes(lab.zone.access.kubernetes, AbortSignal.timeout(deadlineMs(60))).core;

async function running(name, tag = '1', instances = 2, Kind = HollowService) {
  const service = new Kind(lab, name, instances);
  await service.deploy(tag);
  return service;
}

/** The uid and resource version of each pod of the first generation. */
async function firstPods({ name }) {
  const labelSelector = `zonewright.dev/service=${name},zonewright.dev/generation=1`;
  const { items } = await core().listNamespacedPod({ namespace, labelSelector });
  return items
    .filter(({ metadata }) => !metadata.deletionTimestamp)
    .map(({ metadata }) => `${metadata.uid} ${metadata.resourceVersion}`);
}

function underLoad(t, service) {
  const load = service.load(25);
  t.after(() => load.stop());
  return load;
}

/** Polls slowly, because the queries of five concurrent cases share one Temporal worker with their rolls. */
async function waitForQuestion({ handle }) {
  const isAsking = ({ question }) => question !== undefined;
  return (await untilValue(() => handle.query('explain'), isAsking, 60, 500)).question;
}

const decide = (handle, { id }, choice) => control({ handle }, 'decide', { question: id, choice });
const failure = (handle) =>
  handle.result().then(
    () => 'it was committed',
    ({ cause }) => cause.message,
  );
const splitOf = ({ name }) =>
  withDiscoveryEtcd(lab.zone.access.discovery, (etcd) => etcd.get(`/projector/traffic/${name}`).string());

const BAD_RELEASES = {
  'late-crash':
    /@([34]|\d{8,}) did not stay healthy: container "web" ended with .*1.*simulated crash. Logs: "zonewright service logs zone03 late-crash\S* --instance \1/,
  hanging: /new instances failed 100\.0% .* old ones 0\.0%/,
  flapping: /@([34]|\d{8,}) did not stay healthy/,
  errors: /new instances failed 100\.0% \(\d+ of \d+\) .* old ones 0\.0% \(0 of [1-9]/,
  'crash-loop': /cannot run: container "web" ended with/,
};

const KINDS = { numbered: HollowService, deployment: HollowDeployment };

for (const [kind, Kind] of Object.entries(KINDS))
  suite(`a roll (${kind})`, { concurrency: 5, timeout: deadlineMs(600) }, () => {
    const deployed = (name) => running(`${name}-${kind}`, '1', 2, Kind);

    for (const [tag, message] of Object.entries(BAD_RELEASES))
      test(`stops a release (${tag}), and returns the traffic before it asks`, async (t) => {
        const service = await deployed(tag);
        underLoad(t, service);
        const handle = await service.roll(tag, { onFailure: 'ask', with: { drain_seconds: 1 } });
        const question = await waitForQuestion({ handle });
        assert.match(question.text, message, question.text);
        assert.deepEqual(await service.answers(10), { 1: 10 });
        await decide(handle, question, 'roll-back');
        assert.match(await failure(handle), /everything was undone/);
        assert.deepEqual([await service.answers(10), await splitOf(service)], [{ 1: 10 }, null]);
      });

    test('commits errors if the guard is off, or the old version has them too', async (t) => {
      const service = await deployed('known');
      underLoad(t, service);
      const options = { soakSeconds: 3 };
      await (
        await service.roll('errors-1', { options, with: { strategy: { error_threshold: 'off' } } })
      ).result();
      const { checks } = await (await service.roll('errors-2', { options })).result();
      assert.ok(checks.find(({ check }) => check === 'error guard').requests > 0);
      assert.deepEqual([await service.answers(4), await splitOf(service)], [{ 'errors-2': 4 }, null]);
    });

    test('gives no traffic to a kept bad release, also during the next roll', async (t) => {
      const service = await deployed('kept');
      underLoad(t, service);
      assert.match(
        await failure(await service.roll('errors', { onFailure: 'keep', options: LONG })),
        /new instances failed/,
      );
      const load = underLoad(t, service);
      await service.deploy('2');
      // As after `kubectl rollout status`, the last old pod is terminating, and may not have left the router yet.
      if (kind === 'deployment')
        await untilValue(
          () => service.answers(4),
          (answers) => !(1 in answers),
          5,
        );
      assert.deepEqual([(await load.stop()).errors, await service.answers(4)], [{}, { 2: 4 }]);
    });

    for (const [name, canary] of [
      ['asked', {}],
      ['timed', { pause_seconds: 300 }],
    ] as const)
      test(`ends the pause (${name}) of a canary that loses its health`, async () => {
        const service = await deployed(name);
        assert.match(
          await failure(await service.roll('flapping', { with: { strategy: { canary } } })),
          /@(3|\d{8,}) did not stay healthy.*everything was undone/s,
        );
      });

    test('pauses at a canary for the whole time again after an eviction', async () => {
      const service = await deployed('paused');
      const handle = await service.roll('2', {
        options: { soakSeconds: 0 },
        with: { strategy: { canary: { pause_seconds: 8 } } },
      });
      await waitForQuestion({ handle });
      await sleep(3_000);
      const { items } = await core().listPodForAllNamespaces({
        labelSelector: `zonewright.dev/service=${service.name}`,
      });
      const evictedAt = performance.now();
      await core().deleteNamespacedPod(
        items.find(({ spec }) => spec.containers[0].image === 'web:2').metadata,
      );
      const hasEnded = ({ steps }) =>
        steps.some(({ step, state }) => step.startsWith('try') && state === 'done');
      await untilValue(() => handle.query('progress'), hasEnded, 60, 500);
      assert.ok(performance.now() - evictedAt >= 8_000);
      await handle.result();
    });
  });

suite('a roll of numbered instances', { concurrency: 5, timeout: deadlineMs(600) }, () => {
  test('moves the traffic there and back without a write to an old pod, or a failed request', async (t) => {
    const service = await running('standby');
    const load = underLoad(t, service);
    await sleep(2_000);
    const pods = await firstPods(service);
    const handle = await service.roll('2', { options: LONG });
    await untilSoaking(handle);
    assert.deepEqual(await service.answers(10), { 2: 10 });
    await control({ handle }, 'abort');
    assert.match(await failure(handle), /everything was undone/);
    assert.deepEqual(
      [await service.answers(10), await firstPods(service), (await load.stop()).errors],
      [{ 1: 10 }, pods, {}],
    );
  });

  for (const [name, strategy, left] of [
    ['linger', { keep_old_instances: false }, 0],
    ['surge', { surge: 1 }, 1],
  ] as const)
    test(`keeps ${left} of 2 old instances with ${JSON.stringify(strategy)}, and restores both`, async (t) => {
      const service = await running(name);
      const load = underLoad(t, service);
      const handle = await service.roll('2', { options: LONG, with: { strategy } });
      await untilSoaking(handle);
      assert.deepEqual([(await firstPods(service)).length, await service.answers(6)], [left, { 2: 6 }]);
      await control({ handle }, 'abort');
      assert.match(await failure(handle), /everything was undone/);
      assert.deepEqual(
        [(await firstPods(service)).length, await service.answers(6), (await load.stop()).errors],
        [2, { 1: 6 }, {}],
      );
    });

  test('takes old instances out of a Kubernetes Service, and puts them back before it asks', async (t) => {
    const service = await running('selected');
    const spec = { selector: { 'zonewright.dev/service': 'selected' }, ports: [{ port: 80 }] };
    await core().createNamespacedService({ namespace, body: { metadata: { name: 'selected' }, spec } });
    const isWithdrawn = async () =>
      'zonewright.dev/withdrawn' in
      ((await core().readNamespacedPod({ namespace, name: 'selected-g1-1' })).metadata.annotations ?? {});
    const handle = await service.roll('errors', { options: LONG, onFailure: 'ask' });
    await untilSoaking(handle);
    assert.equal(await isWithdrawn(), true);
    underLoad(t, service);
    const question = await waitForQuestion({ handle });
    assert.deepEqual([await isWithdrawn(), await service.answers(6)], [false, { 1: 6 }]);
    await decide(handle, question, 'roll-back');
    assert.match(await failure(handle), /everything was undone/);
    await service.deploy('2');
    assert.deepEqual(await service.answers(6), { 2: 6 });
  });

  test('counts afresh after a retry', async (t) => {
    const service = await running('retried');
    const load = underLoad(t, service);
    // Synthetic requests would stop this version without any client.
    const strategy = { synthetic_requests: false };
    const handle = await service.roll('errors', {
      onFailure: 'ask',
      options: { soakSeconds: 4 },
      with: { strategy },
    });
    const question = await waitForQuestion({ handle });
    await load.stop();
    await decide(handle, question, 'retry');
    assert.equal((await handle.result()).instances, 'retried@3…4');
  });

  test('does not scale up with instances that do not stay healthy', async () => {
    const service = await running('scaled', 'late-crash', 1);
    const handle = await service.roll('late-crash', { with: { num_instances: 2 }, options: LONG });
    assert.match(await failure(handle), /scaled@2 did not stay healthy/);
  });

  test('soaks for the whole time again after an eviction', async () => {
    const service = await running('evicted');
    const handle = await service.roll('2', { options: { soakSeconds: 8 } });
    await untilSoaking(handle);
    await sleep(3_000);
    const evictedAt = performance.now();
    await core().deleteNamespacedPod({ namespace, name: 'evicted-g2-3' });
    await handle.result();
    assert.ok(performance.now() - evictedAt >= 8_000);
  });
});

// Alone, because the other tests reload HAProxy, which starts its round-robin again.
for (const [kind, Kind] of Object.entries(KINDS))
  test(`a roll (${kind}) gives a canary its percentage at each step`, async () => {
    const service = await running(`canary-${kind}`, '1', 4, Kind);
    const strategy = { canary: { traffic_percent: [5, 50] } };
    const handle = await service.roll('2', { options: { soakSeconds: 0 }, with: { strategy } });
    for (const percent of [5, 50]) {
      const question = await waitForQuestion({ handle });
      assert.match(
        question.text,
        new RegExp(`${Kind === HollowService ? 'serving' : 'with'} ${percent}% of the traffic`),
      );
      const answers = await service.answers(200);
      assert.ok(Math.abs(answers[2] / 2 - percent) <= 2, JSON.stringify(answers));
      await decide(handle, question, 'continue');
    }
    await handle.result();
    assert.deepEqual(await service.answers(8), { 2: 8 });
  });

test('a soak starts again, and does not fail, if an instance goes down with its node', async () => {
  const service = await running('lost');
  const handle = await service.roll('2', { options: { soakSeconds: 5 } });
  await untilSoaking(handle);
  const pod = { namespace, name: 'lost-g2-3' };
  const name = (await core().readNamespacedPod(pod)).spec.nodeName;
  const setReady = async (status) => {
    await core().patchNodeStatus({ name, body: { status: { conditions: [{ type: 'Ready', status }] } } });
    await core().patchNamespacedPodStatus({
      ...pod,
      body: { status: { conditions: [{ type: 'ContainersReady', status }] } },
    });
  };
  await setReady('False');
  await until('the soak to start again', 60, async () =>
    /started again because lost@3/.test(
      (await handle.describe()).raw.pendingActivities[0]?.lastFailure?.message,
    ),
  );
  await setReady('True');
  assert.equal((await handle.result()).instances, 'lost@3…4');
});
