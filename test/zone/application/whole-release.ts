/** An application with a migration and three Deployments, which is released as a whole or not at all. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { asYaml, deployment, hook, job, service } from '../../services/manifest-fixtures.ts';
import { good, run, until } from '../../system/cli.ts';
import { kubectl } from '../../system/machines.ts';

const NAMES = ['accounts', 'basket', 'checkout'];
const POD = { securityContext: { runAsUser: 65_534 }, terminationGracePeriodSeconds: 2 };
const shell = (script) => ({ image: 'zonewright.dev/busybox:1', args: ['sh', '-c', script] });

function manifests(version, { migration = 'true', last = 'sleep 9999' } = {}) {
  const server = (name) =>
    deployment(name, {
      pod: POD,
      spec: { replicas: 1 },
      container: {
        ...shell(
          `mkdir -p /tmp/www; echo ${version} >/tmp/www/index.html; httpd -p 8080 -h /tmp/www; ${name === NAMES.at(-1) ? last : 'sleep 9999'}`,
        ),
        readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1 },
      },
    });
  const template = {
    spec: {
      ...POD,
      restartPolicy: 'Never',
      containers: [{ name: 'migrate', ...shell(`echo migrating to ${version}; ${migration}`) }],
    },
  };
  return asYaml([
    hook(job('migrate', '', { template }), 'pre-install,pre-upgrade'),
    ...NAMES.flatMap((name) => [server(name), service(name)]),
  ]);
}

export function testWholeRelease(zone) {
  const inStore = async (...args) => kubectl(await zone.machine('border-0'), '--namespace=store', ...args);
  const options = ['--yes', '--give-up', '3m', '--on-failure', 'roll-back'];
  const apply = (text, soak = '1s') => [
    'service',
    'apply',
    zone.write('store.yaml', text),
    '--zone',
    zone.name,
    '--namespace=store',
    '--application=store',
    '--soak',
    soak,
    ...options,
  ];
  const pods = () => inStore('get', 'pods', '--selector=app', '-o=name');
  const answers = () =>
    Promise.all(
      NAMES.map((name) =>
        inStore(
          'exec',
          `deployment/${NAMES[0]}`,
          '--',
          'wget',
          '-qO-',
          `http://${name}.store.svc.cluster.local./`,
        ),
      ),
    );
  const assertAll = async (version) =>
    assert.deepEqual(
      (await answers()).map((one) => one.trim()),
      NAMES.map(() => version),
    );

  test('three Deployments and their migration are released together, or not at all', async (t) => {
    await good(...apply(manifests('v1')));
    const first = await pods();

    await t.test('a failed migration stops the release, and shows its log', async () => {
      const { code, stdout, stderr } = await run(
        ...apply(manifests('v2', { migration: 'echo column exists; exit 3' })),
      );
      assert.equal(code, 1);
      assert.match(stdout + stderr, /Job store\/migrate has failed[^]*column exists[^]*does not undo/);
      assert.equal(await pods(), first);
    });

    await t.test('if the last Deployment is bad, all keep their old pods', async () => {
      const { code, stdout, stderr } = await run(
        ...apply(manifests('v3', { last: 'sleep 15; echo out of coins; exit 1' }), '1m'),
      );
      assert.equal(code, 1);
      assert.match(stdout + stderr, /checkout@\d+ did not stay healthy[^]*out of coins/);
      await until('the trials to go', 60, async () => (await pods()) === first);
      await assertAll('v1');
    });

    await t.test('a rollback of one service takes the whole application back', async () => {
      await good(...apply(manifests('v4')));
      await assertAll('v4');
      await good('service', 'rollback', zone.name, 'basket', ...options);
      await assertAll('v1');
      assert.match(await inStore('logs', 'job/migrate'), /migrating to v4/);
    });

    await good('service', 'rm', zone.name, 'store', ...options);
    assert.equal(await inStore('get', 'deployments,services', '-o=name'), '');
  });
}
