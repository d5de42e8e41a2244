/** The application in `examples/shop` on a hardened zone, under load through the border and through its own Service. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { skipWithout } from '../optional-tools.ts';
import { assertRequests } from '../request-loss.ts';
import { asYaml } from '../services/manifest-fixtures.ts';
import { good, root, run, until } from '../system/cli.ts';
import { kubectl } from '../system/machines.ts';
import { ADD_ON_ZONE_KEYS, testAddOns } from './application/add-ons.ts';
import { importShopImage, SHOP_IMAGE } from './application/image.ts';
import {
  createBucketAndRole,
  outsideZoneKeys,
  startDatabase,
  testOutsideAccess,
} from './application/outside.ts';
import { installMetricsServer } from './metrics-server.ts';
import { OwnZone } from './own-zone.ts';
import { testWholeRelease } from './application/whole-release.ts';

const skip = await skipWithout('metrics-server', 'helm', 'postgresql');
const example = (name) => readFileSync(join(root, 'examples/shop', name), 'utf8');

/** Logs one line for each of ten requests a second to the Service, each on a new connection. */
const CLIENT = `setInterval(() => http.get('http://shop.shop.svc.cluster.local./', { agent: false, signal: AbortSignal.timeout(10000) },
  (response) => console.log(response.resume().statusCode)).on('error', (error) => console.log(new Date(), error.message)), 100)`;

suite('an application written as ordinary manifests', { skip }, () => {
  const zone = new OwnZone(14);
  let border, database, role;
  const inShop = (...args) => kubectl(border, '--namespace=shop', ...args);
  const answer = async () =>
    (await fetch(`http://${border.publicIp}/shop/`, { headers: { connection: 'close' } })).text();
  const instances = async () =>
    (await inShop('get', 'deployments', '-o=jsonpath={.items[*].status.readyReplicas}')).trim();
  const untilInstances = (count) =>
    until(
      `${count} instances`,
      240,
      async () => {
        assert.equal(await instances(), `${count}`, await inShop('describe', 'hpa'));
        return true;
      },
      3_000,
    );

  before(async () => {
    await zone.create({ 'workers.0.count': 2, ...ADD_ON_ZONE_KEYS, ...(await outsideZoneKeys()) });
    border = await zone.machine('border-0');
    [database, role] = [await startDatabase(), await createBucketAndRole('shop', 'shop')];
    await importShopImage(zone.name);
    await installMetricsServer(zone.name);
  });
  after(async () => {
    await database?.stop();
    await role?.remove();
    await zone.destroy();
  });

  /** The command that applies the example, with this zone's values. */
  function apply(configuration = {}, maxReplicas = 3) {
    const text = example('shop.yaml')
      .replaceAll(/registry\.example\S+/g, SHOP_IMAGE)
      .replace(/arn:aws\S+/, role.roleArn)
      .replace(/postgresql:\S+/, database.url)
      .replace('maxReplicas: 3', `maxReplicas: ${maxReplicas}`);
    const objects = parseAllDocuments(text).map((one) => one.toJS());
    Object.assign(objects.find(({ kind }) => kind === 'ConfigMap').data, {
      BUCKET: role.bucket,
      OFFER_KEY: role.key,
      ...role.env,
      ...configuration,
    });
    zone.write('shop.yaml', asYaml(objects));
    return [
      'service',
      'apply',
      zone.write('services.yml', example('services.yml')),
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '2s',
      '--give-up',
      '2m',
      '--on-failure',
      'roll-back',
    ];
  }

  test('it starts, writes to PostgreSQL and reads S3 through its role', async () => {
    await good(...apply());
    assert.match(await answer(), new RegExp(`^Welcome: ${role.text}\nvisit \\d+`));
    assert.match((await good(...apply())).stdout, /unchanged: shop/);
  });

  test('it loses no request', async (t) => {
    const nodeSelector = { 'zonewright.dev/slot': '0' };
    await inShop(
      'run',
      'client',
      `--image=${SHOP_IMAGE}`,
      `--overrides=${JSON.stringify({ spec: { nodeSelector } })}`,
      '--command',
      '--',
      'node',
      '-e',
      CLIENT,
    );
    const load = startHttpLoadGenerator({
      url: `http://${border.publicIp}/shop/`,
      rate: 10,
      keepAlive: true,
    });
    t.after(() => Promise.all([load.stop(), inShop('delete', 'pod', 'client', '--now')]));

    await t.test('while its autoscaler adds an instance', () => untilInstances(3));

    await t.test('while a new ConfigMap rolls it, after which the autoscaler goes on', async () => {
      assert.match((await good(...apply({ GREETING: 'Hello' }, 4))).stdout, /3 pods of shop serving/);
      assert.match(await answer(), /^Hello/);
      await untilInstances(4);
    });

    await t.test('while a bad configuration is rolled back', async () => {
      const { code, stdout, stderr } = await run(...apply({ GREETING: 'Broken', OFFER_KEY: 'missing' }, 4));
      assert.notEqual(code, 0);
      // S3 denies a missing key to a role that may not list the bucket.
      assert.match(stdout + stderr, /cannot run: container "shop" ended[^]*AccessDenied/);
      assert.equal(await inShop('get', 'configmap', 'shop', '-o=jsonpath={.data.GREETING}'), 'Hello');
      assert.equal(await instances(), '4');
    });

    await t.test('while "service rollback" brings back the first configuration', async () => {
      await good('service', 'rollback', zone.name, 'shop', '--yes', '--soak', '0s', '--on-failure', 'keep');
      assert.match(await answer(), /^Welcome/);
      await untilInstances(3);
    });

    await t.test('while a worker node is removed', async () => {
      await zone.update({ 'workers.0.count': 1 });
      await untilInstances(3);
    });

    const report = await load.stop();
    const statuses = (await inShop('logs', 'client')).trim().split('\n');
    t.diagnostic(`${report.sent} requests through the border, ${statuses.length} through the Service`);
    assert.deepEqual(
      statuses.filter((status) => status !== '200'),
      [],
    );
    assert.ok(statuses.length > 1_000);
    assertRequests(report, { minSent: 1_000 });
  });

  test('after a restore, it runs the version of the backup, and rolls again', async () => {
    await good('etcd', 'backup', zone.name);
    await good(...apply({ GREETING: 'Later' }));
    await good('etcd', 'restore', zone.name, 'latest', '--yes', '--on-failure', 'keep');
    await until('the restored version', 120, async () => (await answer()).startsWith('Welcome'));
    await good(...apply({ GREETING: 'Later' }));
    assert.match(await answer(), /^Later/);
  });

  test('a restore of its deleted namespace brings it back, and so does "service apply"', async () => {
    await good('etcd', 'backup', zone.name);
    await kubectl(border, 'delete', 'namespace', 'shop', '--timeout=120s');
    await good(
      'etcd',
      'restore',
      zone.name,
      'latest',
      '--namespace',
      'shop',
      '--yes',
      '--on-failure',
      'keep',
    );
    await until('the restored application', 120, async () => (await answer()).startsWith('Later'));
    await kubectl(border, 'delete', 'namespace', 'shop', '--timeout=120s');
    await good(...apply({ GREETING: 'Later' }));
    assert.match(await answer(), /^Later/);
  });

  test('"service rm" leaves only its namespace', async () => {
    await good('service', 'rm', zone.name, 'shop', '--yes', '--on-failure', 'keep');
    assert.equal(
      await inShop('get', 'deployments,replicasets,pods,services,secrets,hpa,rolebindings', '-o=name'),
      '',
    );
  });

  testWholeRelease(zone);
  testOutsideAccess(zone);
  testAddOns(zone);
});
