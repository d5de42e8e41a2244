/** A published application for tests on machines. It answers with its version and its Secret, and has a queue worker without an entry. */
import assert from 'node:assert/strict';
import { asYaml, deployment, object, service } from '../services/manifest-fixtures.ts';
import { good, json, run, until } from '../system/cli.ts';
import { inside, kubectl } from '../system/machines.ts';

const SERVE = 'mkdir -p /tmp/w; echo $VERSION $WORD | tee /tmp/w/index.html; httpd -f -p 8080 -h /tmp/w';

export function applyArguments(zone, version, work = 'sleep 9999') {
  const running = (name, script) =>
    deployment(name, {
      spec: { replicas: 1 },
      container: {
        image: 'zonewright.dev/busybox:1',
        args: ['sh', '-c', `trap 'exit 0' TERM; (${script}) & wait $!`],
        env: [{ name: 'VERSION', value: version }],
        envFrom: [{ secretRef: { name: 'shop' } }],
      },
    });
  const secret = object('Secret', 'shop', { stringData: { WORD: 'made-up' } });
  const from = zone.write(
    'shop.yaml',
    asYaml([running('shop', SERVE), running('jobs', work), service('shop'), secret]),
  );
  const shop = { from, public_endpoints: [{ name: 'shop', port: 8080, scheme: 'http' }] };
  const file = zone.write('shop-services.yml', JSON.stringify({ shop }));
  return ['service', 'apply', file, '--zone', zone.name, '--namespace', 'shop', '--yes'];
}

export async function assertShopAnswers(zone, version) {
  const border = await zone.machine('border-0');
  const answers = async () =>
    (await inside(border, 'curl', '-sS', 'http://127.0.0.1/shop/')).includes(`${version} made-up`);
  await until(`${version} of the shop to answer`, 90, answers);
  await kubectl(border, '-n', 'shop', 'rollout', 'status', 'deployments', '--timeout=90s');
}

export async function releaseShop(zone, version) {
  const { result } = await json(
    ...applyArguments(zone, version, 'sleep 9999'),
    '--soak',
    '2s',
    '--on-failure',
    'roll-back',
  );
  assert.deepEqual(
    result.checks.findLast(({ check }) => check !== 'routes'),
    { service: 'Deployment shop/jobs', check: 'soak' },
  );
  await assertShopAnswers(zone, version);
}

/** Releases a version whose worker crashes, and keeps the failed release. Its trial has stopped, but its log can be read. */
export async function keepBadShop(zone) {
  const apply = applyArguments(zone, 'bad', 'sleep 15; echo cannot read a job; exit 1');
  const { stderr } = await run(...apply, '--soak', '2m', '--on-failure', 'keep');
  assert.match(stderr, /Deployment shop\/jobs did not stay healthy.*cannot read a job/s);
  const border = await zone.machine('border-0');
  const versions = () => kubectl(border, '-n', 'shop', 'get', 'pods', '-o', 'jsonpath={..env[0].value}');
  await until('the bad pods to go', 90, async () => !(await versions()).includes('bad'));
  assert.match((await good('service', 'logs', zone.name, 'shop')).stdout, /shop@\d+ .*bad made-up/);
}
