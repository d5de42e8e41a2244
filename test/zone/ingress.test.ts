/** The chart of `helm create`, with only its values set, behind the borders of a zone that turns `ingress` on and off again. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { promisify } from 'node:util';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { fetchHttps } from '../agents/acme-fixture.ts';
import { assertRequests } from '../request-loss.ts';
import { good, root, USER_ENV } from '../system/cli.ts';
import { inside, kubectl, machinesOf } from '../system/machines.ts';
import { eventually, until } from '../waiting.ts';
import { InternetServices } from './internet-services.ts';
import { StoryZone } from './stories.ts';
import { selfSigned } from '../ingress/objects.ts';

const execute = promisify(execFile);
const UNATTENDED = ['--yes', '--on-failure', 'keep'];

suite('an unchanged chart behind an Ingress', { timeout: 2_400_000 }, () => {
  const zone = new StoryZone('default settings');
  const folder = dirname(zone.file({}));
  /** The zone obtains the certificate of the chart's host. The other host has a Secret, and objects from kubectl. */
  const host = `shop.${zone.domain}`;
  const otherHost = 'docs.example.test';
  const pair = selfSigned(otherHost);
  let helm, outside, ca, address;
  const border = () => zone.machine('border-0');

  before(async () => {
    await zone.open();
    helm = await obtainToolByName('helm');
    await execute(helm, ['create', join(folder, 'shop')]);
    outside = await InternetServices.start(folder, {});
    ca = (await fetchHttps(outside.roots, outside.authority)) + pair.certificate;
    address = (await border()).publicIp;
  });
  after(() => outside?.stop());

  async function release(tag) {
    const values = {
      replicaCount: 2,
      image: { repository: 'zonewright.dev/hello', tag },
      livenessProbe: { httpGet: { path: '/healthz' } },
      readinessProbe: { httpGet: { path: '/healthz' } },
      ingress: {
        enabled: true,
        hosts: [{ host, paths: [{ path: '/', pathType: 'ImplementationSpecific' }] }],
        tls: [{ hosts: [host], secretName: 'shop-tls' }],
      },
    };
    zone.write('values.yaml', JSON.stringify(values));
    const line = `"$0" template shop shop -f values.yaml | "$1" "$2" service apply - --zone ${zone.name} --namespace shop --yes --on-failure roll-back 2>&1`;
    const args = ['-c', line, helm, process.execPath, join(root, 'clients/cli/main.ts')];
    const { code = 0, stdout } = await execute('sh', args, {
      cwd: folder,
      env: { ...process.env, ...USER_ENV },
    }).catch((error) => error);
    return { code, stdout };
  }

  const curl = async (name) =>
    (
      await execute('curl', [
        '-sS',
        '-m',
        '5',
        '--noproxy',
        '*',
        '--cacert',
        zone.write('ca.pem', ca),
        '--resolve',
        `${name}:443:${address}`,
        `https://${name}/`,
      ])
    ).stdout;
  const bothAnswer = async (version) =>
    assert.deepEqual(
      [await curl(host), await curl(otherHost)],
      [`Hello from version ${version}\n`, 'Hello from version 1\n'],
    );

  function startLoad(t, name) {
    const lookup = (_name, _options, callback) => callback(null, [{ address, family: 4 }]);
    const load = startHttpLoadGenerator({ url: `https://${name}/`, ca, lookup, rate: 10, keepAlive: true });
    t.after(() => load.stop());
    return load;
  }

  async function losingNoRequest(t, body) {
    const loads = [host, otherHost].map((name) => startLoad(t, name));
    await body();
    for (const load of loads) assertRequests(await load.stop(), { minSent: 5 });
  }

  test('the plan that turns it on lists the hosts that become reachable', async () => {
    const machine = await border();
    const inDocs = (line, ...more) => kubectl(machine, '-n', 'docs', ...line.split(' '), ...more);
    await inDocs('create namespace docs');
    await inDocs('create deployment docs --image=zonewright.dev/hello:1 --port=80');
    await inDocs('expose deployment docs');
    await inside(machine, 'sh', '-c', 'printf %s "$0" >/tmp/docs.pem', pair.certificate + pair.privateKey);
    await inDocs('create secret tls docs --cert=/tmp/docs.pem --key=/tmp/docs.pem');
    await inDocs(`create ingress docs --rule=${otherHost}/*=docs:80,tls=docs`);
    await assert.rejects(curl(otherHost));

    const { directory, authority } = outside;
    const { stdout, stderr } = await zone.update({
      ingress: {},
      https: { contact: 'ops@example.test', directory, authority },
    });
    assert.match(
      stdout + stderr,
      /becomes reachable from the internet: docs.example.test \(Ingress docs\/docs\)/,
    );
    await eventually(async () => assert.equal(await curl(otherHost), 'Hello from version 1\n'), 60, 1_000);
    assert.equal(
      await kubectl(await border(), '-n', 'docs', 'get', 'ingress', '-o=jsonpath={..hostname}'),
      `border.${zone.domain}`,
    );
  });

  test('the chart answers over HTTPS', async () => {
    const { code, stdout } = await release('1');
    assert.equal(code, 0, stdout);
    assert.doesNotMatch(stdout, /needs the DNS record|has no certificate/);
    await eventually(() => bothAnswer(1), 90, 1_000);
    assert.match(
      (await good('service', 'routes', zone.name)).stdout,
      new RegExp(`shop/shop +${host}/ +shop:80 +2`),
    );
  });

  test('a good release loses no request', (t) =>
    losingNoRequest(t, async () => {
      assert.match(
        (await release('2')).stdout,
        /error guard passed on \d+ requests, 0 failed; soak passed; routes passed on \d+ requests, \d+ synthetic, 0 failed\n/,
      );
      await until(
        'the old pods to go',
        90,
        async () =>
          !(await kubectl(await border(), '-n', 'shop', 'get', 'pods', '-o=jsonpath={..image}')).includes(
            'hello:1',
          ),
        2_000,
      );
      await bothAnswer(2);
    }));

  test('a release that passes its probe but answers 500 is stopped', async (t) => {
    const load = startLoad(t, host);
    const { code, stdout } = await release('broken');
    assert.equal(code, 1, stdout);
    assert.match(stdout, /the new instances failed 100.0%/);
    t.diagnostic(`${(await load.stop()).failed} requests failed`);
    await bothAnswer(2);
  });

  test('the routes survive a dead API server, even if the border loses its files', async (t) => {
    const [, director] = [...(await machinesOf(zone.name))].find(([name]) => name.startsWith('director'));
    const machine = await border();
    await inside(
      director,
      'sh',
      '-c',
      'systemctl stop --no-block kube-apiserver; systemctl kill -s KILL kube-apiserver || true',
    );
    t.after(async () => {
      await inside(director, 'systemctl', 'start', 'kube-apiserver');
      await zone.waitUntilHealthy();
    });
    await bothAnswer(2);
    const units = 'zonewright-ingress zonewright-border-agent zonewright-haproxy';
    await inside(
      machine,
      'sh',
      '-ec',
      `systemctl stop ${units}; rm -r /var/lib/zonewright-router/*; systemctl start ${units}`,
    );
    await eventually(() => bothAnswer(2), 30, 1_000);
  });

  /** Shows that the controller still follows the cluster. */
  async function assertNewIngressIsServed(name) {
    const machine = await border();
    await kubectl(machine, '-n', 'docs', 'create', 'ingress', name, `--rule=${name}/*=docs:80`);
    await eventually(
      async () =>
        assert.match(
          await inside(machine, 'curl', '-sS', '-H', `Host: ${name}`, 'http://127.0.0.1/'),
          /^Hello/,
        ),
      30,
      1_000,
    );
  }

  test('a restore loses no request', async (t) => {
    await good('etcd', 'backup', zone.name);
    await losingNoRequest(t, async () => {
      await good('etcd', 'restore', zone.name, 'latest', ...UNATTENDED);
      await assertNewIngressIsServed('restored');
    });
  });

  test('a replaced border has the routes and certificates', async () => {
    await good('node', 'replace', zone.name, 'border-0', ...UNATTENDED);
    await eventually(() => bothAnswer(2), 15, 1_000);
    await assertNewIngressIsServed('replaced');
  });

  test('the routes survive a rotation of the Kubernetes CA', async () => {
    await good('pki', 'rotate', zone.name, 'kubernetes-ca', ...UNATTENDED);
    await assertNewIngressIsServed('rotated');
    await bothAnswer(2);
  });

  test('a zone file without the setting serves no Ingress', async () => {
    const { stdout, stderr } = await zone.update({ ingress: undefined, https: undefined });
    assert.match(stdout + stderr, /is no longer served: docs.example.test/);
    const machine = await border();
    assert.equal(
      await inside(machine, 'curl', '-sS', '-H', `Host: ${otherHost}`, 'http://127.0.0.1/'),
      'no such service',
    );
    await kubectl(machine, 'delete', 'namespace', 'docs');
  });
});
