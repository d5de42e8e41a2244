/** Applications that have no Deployment, against a real API server and its controllers. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { deployment, hook, job, object, read, service, workload } from './manifest-fixtures.ts';

const settings = (name: string, colour: string) => object('ConfigMap', name, { data: { colour } });

let lab: ServiceHarness<HollowZone>;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(() => lab.close());

test('refuses manifests that have nothing to apply', async () => {
  for (const objects of [
    [{ apiVersion: 'v1', kind: 'List', items: [] }],
    [hook(job('check'), 'test')],
    [hook(job('migrate'), 'pre-install')],
  ])
    await assert.rejects(read(objects), { name: 'InvalidInput' });
});

describe('an application without a Deployment', { concurrency: true }, () => {
  test('is installed, soaked, rolled back and removed', async () => {
    const app = new TestApplication(lab, 'only-set');
    const version = (tag: string) => [
      workload('StatefulSet', 'db', { tag }),
      service('db'),
      settings('db', tag),
      hook(job('first'), 'pre-install'),
    ];
    await app.apply(version('1'));
    assert.deepEqual(await app.serving(), ['1', '1']);
    assert.equal((await app.plan(version('1'))).hasChanges, false);
    const { spec } = lab.recorded['db']!;

    const planned = await app.plan(version('2'), { options: { soakSeconds: 1 } });
    assert.doesNotMatch(planned.text, /pre-install/);
    const { checks, adjusted } = await app.apply([], { planned });
    assert.deepEqual([checks.map(({ check }) => check), adjusted], [['soak'], ['db']]);
    assert.deepEqual(await app.serving(), ['2', '2']);

    await assert.rejects(app.change('db', { restart: true }), /This application has none/);
    await app.change('db', { spec, together: {}, options: { rollback: true } });
    assert.deepEqual(await app.serving(), ['1', '1']);

    assert.deepEqual((await app.apply([], { prune: true })).removed, ['db']);
    assert.deepEqual([lab.recorded['db'], await app.get('configmap', 'db')], [undefined, undefined]);
    assert.deepEqual(await app.names('statefulsets'), ['db']);
  });

  for (const name of ['same', 'other'])
    test(`gains and loses a Deployment of the ${name} name`, async () => {
      const app = new TestApplication(lab, `gains-${name}`);
      const own = `shop-${name}`;
      const web = name === 'same' ? 'shop-same' : 'front';
      const services = () =>
        Object.entries(lab.recorded).flatMap(([one, { spec }]) =>
          spec.from?.application === own ? one : [],
        );
      const without = [service(own)];
      const withDeployment = [service(own), deployment(web, { labels: { app: own } })];
      await app.apply(without);
      await app.apply(withDeployment);
      assert.deepEqual([services(), await app.serving()], [[web], ['1', '1']]);
      const { spec } = lab.recorded[web]!;

      await assert.rejects(app.plan(without), /pass --prune/);
      await app.apply(without, { prune: true });
      assert.deepEqual([services(), await app.names('deployments,services')], [[web], [own]]);

      await app.change(web, { spec, together: {}, options: { rollback: true } });
      assert.deepEqual(await app.serving(), ['1', '1']);
    });
});
