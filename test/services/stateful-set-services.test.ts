/** The services that release 0.4.0 made from manifests, with a real API server, controllers, agents and HAProxy. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { serializeServicesSpec } from '../../domain/services/spec/spec.ts';
import { withContainerImages } from '../../planning/services/read-services.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { until } from '../waiting.ts';
import { control, waitForQuestion } from '../workflows/toy-runtime.ts';
import { abort, published, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { untilSoaking } from './hollow-service.ts';
import { application, autoscaler } from './manifest-fixtures.ts';
import { runStoredServices } from './stateful-set-services.ts';
import { storedServices } from './stored-services.ts';

let lab: ServiceHarness<HollowZone>;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

const options = rollOptionsSchema.parse({ soakSeconds: 0 });

async function withoutFailedRequest(app: TestApplication, service: string, body: () => Promise<unknown>) {
  const probe = () => fetch(`http://127.0.0.1:${lab.zone.router.httpPort}/${service}/`);
  await until(`${service} to answer`, 60, async () => (await probe()).ok);
  const load = app.load(service);
  await body().catch(async (error: unknown) => (await load.stop(), Promise.reject(error)));
  const { sent, errors } = await load.stop();
  assert.deepEqual([sent > 0, errors], [true, {}]);
}

const targetOf = async (app: TestApplication, name: string): Promise<string> => {
  const { kind, name: target } = (await app.get('hpa', name)).spec.scaleTargetRef;
  return `${kind} ${target}`;
};

/** The ConfigMaps without their versioned copies, the Services and the claims. */
const objectsOf = async (app: TestApplication) =>
  (await app.names('configmaps,services,pvc')).filter((name) => !/-[0-9a-f]{10}$/.test(name ?? ''));

const remove = (app: TestApplication, ...only: string[]) => app.apply([], { prune: true, only });

suite('a service that runs its manifests as StatefulSets', { concurrency: 3 }, () => {
  test('becomes a Deployment by an apply, and returns to its old revision, without a failed request', async () => {
    const app = new TestApplication(lab, 'older');
    const { specs } = await runStoredServices(lab, 'older');
    const objects = [...application('older', { tag: '2' }), autoscaler('older', 2)];
    const more = published('older');
    await app.kubectl('scale', 'statefulset/older-g1', '--replicas=3');
    await until('the third pod', 60, async () => (await app.serving()).length === 3);
    await withoutFailedRequest(app, 'older', async () => {
      const handle = await app.start(objects, { more, options: { soakSeconds: 300 } });
      await untilSoaking(handle);
      await abort(handle);
      assert.deepEqual([await app.serving(), await app.names('deployments')], [['1', '1', '1'], []]);
      assert.equal(await targetOf(app, 'older'), 'StatefulSet older-g1');
      await app.apply(objects, { more });
      assert.deepEqual(await app.serving(), ['2', '2', '2']);
      assert.deepEqual(await app.names('statefulsets,roles,rolebindings'), []);
      assert.equal((await app.names('configmaps')).length, 2);
      await app.change('older', { spec: specs['older'], together: {}, options: { rollback: true } });
    });
    assert.deepEqual(await app.serving(), ['1', '1', '1']);
    assert.equal((await app.get('configmap', 'older')).data.colour, 'grey');
  });

  test('becomes a Deployment by a roll, leaves the other service of its file alone, and later takes that file', async () => {
    const app = new TestApplication(lab, 'pair');
    const { specs, manifests } = await runStoredServices(lab, 'pair');
    const objects = await objectsOf(app);
    const storePods = async () => (await app.list('pods', 'app=pair-store')).map((one) => one.metadata?.uid);
    const untouched = await storePods();
    await withoutFailedRequest(app, 'pair-api', async () => {
      const spec = withContainerImages('pair-api', specs['pair-api']!, ['web:2']);
      await app.change('pair-api', { spec });
      assert.deepEqual(await app.serving('app=pair-api'), ['2', '2']);
      assert.equal(await targetOf(app, 'pair-api'), 'Deployment pair-api');
      assert.deepEqual(await app.names('statefulsets,roles'), ['pair-store-g1', 'zonewright:border']);
      assert.deepEqual([await objectsOf(app), await storePods()], [objects, untouched]);
      // The Deployment in the file selects fewer labels than its pods have.
      await app.apply(manifests, { more: published('pair-api') });
    });
    assert.deepEqual(await app.serving(), ['1', '1', '1']);
    assert.deepEqual(await app.names('statefulsets,roles,rolebindings'), []);
    assert.deepEqual(await objectsOf(app), objects);
  });

  test('returns to its committed version after an unfinished roll, and gets its autoscaler back', async () => {
    const app = new TestApplication(lab, 'half');
    const { specs } = await runStoredServices(lab, 'half');
    assert.equal(await targetOf(app, 'half'), 'StatefulSet half-g1-paused-for-a-roll');
    await app.change('half', { spec: specs['half'], restart: true, options: { rollback: true } });
    assert.deepEqual([...new Set(await app.serving())], ['1']);
    assert.deepEqual(await app.names('statefulsets'), []);
    assert.equal(await targetOf(app, 'half'), 'Deployment half');
    assert.equal(lab.recorded['half']?.committed, undefined);
  });

  test('is removed with the objects that no other service uses, but never with its data', async () => {
    const app = new TestApplication(lab, 'ended');
    await runStoredServices(lab, 'ended');
    await remove(app, 'ended-api');
    assert.deepEqual(await objectsOf(app), ['shared', 'ended-store', 'data']);
    assert.deepEqual(await app.names('hpa,secrets,statefulsets,roles'), [
      'ended-store-g1',
      'zonewright:border',
    ]);
    await remove(app, 'ended-store');
    assert.deepEqual(await app.names('pods,configmaps,services,pvc,statefulsets,roles,rolebindings'), [
      'data',
    ]);
    const markers = await new TestApplication(lab, 'default').names(
      'services',
      'zonewright.dev/namespace=ended',
    );
    assert.deepEqual(
      [markers, 'ended-api' in lab.recorded, 'ended-store' in lab.recorded],
      [[], false, false],
    );
  });

  test('starts as a Deployment in a new zone, as after a recovery or an upgrade', async () => {
    const app = new TestApplication(lab, 'lost');
    const { specs: services, bundles } = storedServices('lost');
    for (const [bundle, text] of Object.entries(bundles)) lab.bundles.set(bundle, text);
    const { digest } = serializeServicesSpec(services);
    lab.sent[digest] = services;
    const only = Object.keys(services);
    const apply = async () => {
      const handle = await lab.start('ApplyServices', 'services-lost', { services: digest, only, options });
      const { id } = await waitForQuestion({ handle });
      await control({ handle }, 'decide', { question: id, choice: 'approve' });
      return handle.result();
    };
    await apply();
    assert.deepEqual(await app.serving(), ['1', '1', '1']);
    assert.deepEqual(await objectsOf(app), ['settings', 'shared', 'lost-api', 'lost-store', 'data']);
    assert.equal(await targetOf(app, 'lost-api'), 'Deployment lost-api');
    assert.equal(atob((await app.get('secret', 'settings')).data.password), 'first-password');
    assert.deepEqual((await apply()).unchanged.toSorted(), only.toSorted());
    await remove(app, 'lost-api');
    assert.deepEqual(await objectsOf(app), ['shared', 'lost-store', 'data']);
  });
});
