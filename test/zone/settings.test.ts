/**
 * Changes the settings of a running zone in three updates. The zone starts with none of them, behind a zone proxy that
 * then dies.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { fetchHttps } from '../agents/acme-fixture.ts';
import { Browser } from '../agents/browser.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { good, keysBelow, operations, run, until } from '../system/cli.ts';
import { inside, kubectl, machinesOf } from '../system/machines.ts';
import { InternetServices } from './internet-services.ts';
import { OwnZone } from './own-zone.ts';
import { SECOND_PROXY_PORT, startSecondZoneProxy } from './second-zone-proxy.ts';
import { sharedSandbox } from './shared-zone.ts';

const CLIENT_SECRET = 'known to two';

const service = (name: string, endpoint = ''): string => `
${name}:
  num_instances: 1
  min_available: 0
  public_endpoints: [{ name: ${name}, port: 8080, scheme: http${endpoint} }]
  containers:
    - name: ${name}
      image: zonewright.dev/busybox:1
      port: 8080
      args: [sh, -c, 'echo ${name} > /dev/shm/index.html; exec httpd -f -p 8080 -h /dev/shm']
`;

const objects = (...all: readonly (readonly [kind: string, name: string, value: string])[]): string =>
  all
    .map(([kind, name, value]) => {
      const content = { [kind === 'Secret' ? 'stringData' : 'data']: { value } };
      return JSON.stringify({ apiVersion: 'v1', kind, metadata: { name }, ...content });
    })
    .join('\n');

suite('changing the settings of a running zone', { timeout: 2_400_000 }, () => {
  const zone = new OwnZone(7);
  const { name, domain } = zone;
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-settings-'));
  const team = { name: 'team', path: 'team.yaml', namespace: 'team' };
  let outside: InternetServices;
  let acmeRoot: string;

  const instances = async () =>
    Object.fromEntries([...(await machinesOf(name))].map(([machine, { id }]) => [machine, id]));
  const inTeam = async (...args: string[]) =>
    kubectl(await zone.machine('border-0'), '--namespace=team', ...args);
  const valueOf = (object: string) =>
    inTeam('get', object, '--ignore-not-found', '--output=jsonpath={.data.value}');
  const applyServices = (text: string) =>
    good(
      'service',
      'apply',
      zone.write('services.yml', text),
      '--zone',
      name,
      '--yes',
      '--soak',
      '1s',
      '--prune',
    );
  const plan = async (changes: Readonly<Record<string, unknown>>, ...options: string[]) =>
    (await good('zone', 'update', zone.file(changes), '--plan', ...options)).stdout;
  const browser = () =>
    new Browser({
      find: async ({ hostname, port }) => ({
        host: /^[\d.]+$/.test(hostname) ? hostname : await outside.find(hostname),
        port: Number(port || 443),
      }),
      ca: [acmeRoot, outside.authority],
    });
  const waitForPage = (one: string) =>
    until(
      `${one} to be served over HTTPS`,
      180,
      async () => (await browser().open(`https://${one}.${domain}/`)).text === `${one}\n`,
    );

  /** Asserts that AWS matches the manifest, and that the manifest matches the zone file. */
  async function assertSettled(): Promise<void> {
    assert.match((await good('zone', 'drift', name)).stdout, /matches its zone manifest/);
    assert.match(await plan({}), /needs no changes/);
  }

  /** Runs an update, and asserts that the border is the only machine that it replaces. */
  async function updateBorder(...options: string[]): Promise<void> {
    const old = await instances();
    await zone.update({}, ...options);
    const now = await instances();
    assert.notEqual(now['border-0'], old['border-0']);
    assert.deepEqual({ ...now, 'border-0': '' }, { ...old, 'border-0': '' });
  }

  before(async () => {
    await sharedSandbox();
    const redirect = `https://staff.${domain}/oauth2/callback`;
    outside = await InternetServices.start(folder, {
      clients: [{ client_id: name, client_secret: CLIENT_SECRET, redirect_uris: [redirect] }],
    });
    acmeRoot = await fetchHttps(outside.roots, outside.authority);
    const { env, stop } = await startSecondZoneProxy(folder);
    try {
      const created = await zonewright(['zone', 'create', zone.file({}), '--yes', '--on-failure', 'keep'], {
        env,
      });
      assert.equal(created.code, 0, created.stderr);
      await applyServices(service('web'));
    } finally {
      await stop();
    }
  });
  after(async () => {
    await outside.stop();
    await zone.destroy();
    await run('secret', 'rm', `${name}-sign-in`, '--yes');
    rmSync(folder, { recursive: true });
  });

  test('moves from a dead zone proxy to another, turns on HTTPS and adds resources, with only a new border', async () => {
    assert.match(await plan({}), /needs no changes.*another zone proxy address/s);
    zone.write(
      'team.yaml',
      objects(['ConfigMap', 'kept', 'one'], ['ConfigMap', 'dropped', 'x'], ['Secret', 'token', 'first']),
    );
    const https = { contact: 'ops@example.test', directory: outside.directory, authority: outside.authority };
    const text = await plan({ https, resources: [team] }, '--zone-proxy');
    assert.match(text, /^borders are replaced to change their configuration: .*zone proxy/m);
    assert.match(
      text,
      new RegExp(`at the end, the security group rules of borders:\n  − out tcp ${SECOND_PROXY_PORT}`),
    );
    await updateBorder('--zone-proxy');
    await waitForPage('web');
    assert.deepEqual(
      [await valueOf('configmap/kept'), atob(await valueOf('secret/token'))],
      ['one', 'first'],
    );
    assert.deepEqual(await keysBelow(`secrets/resources/${name}/`), []);
    await assertSettled();
  });

  test('turns on monitoring, alerts and sign-in and changes resources, and a rerun finishes after an abort', async () => {
    await good('secret', 'set', `${name}-sign-in`, '--file', zone.write('client', CLIENT_SECRET));
    zone.write('team.yaml', objects(['ConfigMap', 'kept', 'two'], ['Secret', 'token', 'second']));
    const signIn = {
      issuer: outside.issuer,
      clientId: name,
      emailDomains: ['example.test'],
      authority: outside.authority,
    };
    const alerts = [{ webhook: `https://pager.${domain}/hook` }];
    const update = run('zone', 'update', zone.file({ monitoring: true, alerts, signIn }), '--yes');
    let hasEnded = false;
    void update.finally(() => (hasEnded = true));
    const abortAfterDirector = async () =>
      hasEnded ||
      (!('director-0' in (await instances())) &&
        (await run('op', 'abort', `update-${name}`, '--yes')).code === 0);
    await until('the update to be aborted', 1_200, abortAfterDirector, 2_000);
    const aborted = await update;
    const director = (await instances())['director-1'] ?? assert.fail(aborted.stderr);
    const rest = await plan({});
    const ended = (await operations('--zone', name, '--all')).find(({ id }) => id === `update-${name}`);

    await zone.update({});
    assert.notEqual(aborted.code, 0);
    assert.equal(ended?.state, 'aborted');
    assert.match(rest, /^an earlier update of the settings is unfinished/m);
    assert.match(rest, /deleted from the cluster: ConfigMap dropped$/m);
    assert.equal((await instances())['director-1'], director);
    const border = await zone.machine('border-0');
    await until('Prometheus to scrape all three machines', 90, async () => {
      const answer = await inside(
        border,
        'curl',
        '-fsSg',
        'http://127.0.0.1:9090/api/v1/query?query=sum(up{job="machine"})',
      );
      return answer.includes(',"3"]');
    });
    assert.match(await inside(border, 'cat', '/etc/zonewright/alertmanager.yml'), /pager\./);
    const values = [
      await valueOf('configmap/kept'),
      await valueOf('configmap/dropped'),
      atob(await valueOf('secret/token')),
    ];
    assert.deepEqual(values, ['two', '', 'second']);
    await applyServices(service('web') + service('staff', ', enable_sso_proxy: true'));
    await waitForPage('staff');
    assert.equal((await browser().request(`https://staff.${domain}/`)).status, 302);
    await assertSettled();
  });

  test('turns off sign-in, HTTPS, alerts and resources, but not while a service needs sign-in', async () => {
    const file = zone.file({ signIn: undefined, https: undefined, alerts: undefined, resources: undefined });
    const refused = await run('zone', 'update', file, '--yes');
    assert.equal(refused.code, 2);
    assert.match(refused.stderr, /signIn.*these services have "enable_sso_proxy": staff/);
    await applyServices(service('web'));

    await updateBorder();
    const border = await zone.machine('border-0');
    const curl = ['curl', '-fsS', '--retry', '10', '-H', `Host: web.${domain}`, 'http://127.0.0.1/'];
    assert.equal(await inside(border, ...curl), 'web\n');
    assert.doesNotMatch(await inside(border, 'cat', '/etc/zonewright/alertmanager.yml'), /pager\./);
    await assert.rejects(outside.find(`never-asked.${domain}`));
    assert.deepEqual(await keysBelow(`zones/${name}/https/`), []);
    assert.deepEqual([await valueOf('configmap/kept'), await valueOf('secret/token')], ['', '']);
    assert.match(await inTeam('get', 'namespace/team'), /Active/);
    await assertSettled();
  });
});
