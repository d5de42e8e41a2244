/**
 * Replaces a zone with a new one while its service is under load at the environment's public name. No request may fail,
 * whether the upgrade is aborted or the old zone is destroyed.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import type { Documents } from '../../clients/terminal/documents.ts';
import type { Explanation } from '../../domain/explain.ts';
import { startHttpLoadGenerator, type LoadGenerator } from '../../sandbox/load/load.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import { adminKubeconfig, inside, kubectl, machinesOf, type Machine } from '../system/machines.ts';
import { good, json, root, run, sandbox, until } from '../system/cli.ts';
import { lookup } from './own-zone.ts';
import { sharedSandbox, ZONE_FILE } from './shared-zone.ts';
import { asYaml, deployment, service } from '../services/manifest-fixtures.ts';
import { ingress } from '../ingress/fixture.ts';
import { assertRequests } from '../request-loss.ts';

const OLD = 'zone07';
const NEW = 'zone08';
const UPGRADE = `upgrade-${OLD}`;
/** Never due during the test. */
const CRON = '30 2 29 2 *';
const INGRESS_HOST = 'store.dev.zonewright.test';
const SERVICE_URL = 'http://web.dev.zonewright.test/';

suite('a zone upgrade', { timeout: 2_400_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-upgrade-'));
  const files = { [OLD]: join(folder, 'old.yaml'), [NEW]: join(folder, 'new.yaml') };
  let border: Machine;
  let load: LoadGenerator;
  let ingressLoad: LoadGenerator;
  const upgrade = (...more: string[]) =>
    run('zone', 'upgrade', OLD, '--file', files[NEW] ?? '', '--soak', '20s', ...more);
  const states = async () => {
    const { zones } = await json<{ zones: { zone: string; state: string; promoted: boolean }[] }>(
      'zone',
      'list',
    );
    return Object.fromEntries(
      zones.filter(({ zone }) => zone in files).map(({ zone, state, promoted }) => [zone, promoted || state]),
    );
  };
  /** Waits until the upgrade's headline matches, which means that all earlier steps are done. */
  const waitForHeadline = (what: RegExp) =>
    until(
      `${UPGRADE} to report ${String(what)}`,
      1_200,
      async () => {
        const { explanation } = await json<{ explanation: Explanation }>('op', 'explain', UPGRADE);
        assert.doesNotMatch(explanation.state, /failed|aborted/, explanation.headline);
        return what.test(explanation.headline);
      },
      2_000,
    );
  const schedules = async () =>
    (await json<Documents['schedules/1']>('schedule', 'list')).schedules
      .filter(({ zone }) => zone in files)
      .map(({ id, cron, timeZone }) => [id, cron, timeZone]);
  const assertNoLoss = () => {
    const { sent, failed, errors } = load.report();
    assert.ok(sent > 100, `${sent} requests`);
    assert.deepEqual([failed, errors], [0, {}]);
    assertRequests(ingressLoad.report(), { minSent: 50 });
  };

  before(async () => {
    await sharedSandbox();
    for (const [at, file] of Object.values(files).entries())
      writeFileSync(
        file,
        readFileSync(ZONE_FILE, 'utf8')
          .replace('../../examples', join(root, 'examples'))
          .replace('zone: 5', `zone: ${7 + at}`)
          .replace('count: 2', 'count: 1')
          .concat('\ningress: {}\n'),
      );
    if (!(OLD in (await states()))) await good('zone', 'create', files[OLD] ?? '', '--yes');
    const services = join(folder, 'services.yml');
    const text = readFileSync(join(root, 'examples/services.yml'), 'utf8');
    writeFileSync(
      services,
      text.replace('instances: 5', 'instances: 2').replace('available: 4', 'available: 1'),
    );
    await good('service', 'apply', services, '--zone', OLD, '--yes', '--soak', '1s');
    const container = { image: 'zonewright.dev/hello:1', ports: [{ name: 'http', containerPort: 80 }] };
    const shop = [
      deployment('shop', { container }),
      service('shop'),
      ingress('shop', [[INGRESS_HOST, '/', 'Prefix', 'shop']]),
    ];
    writeFileSync(join(folder, 'shop.yaml'), asYaml(shop));
    await good('service', 'apply', join(folder, 'shop.yaml'), '--zone', OLD, '--yes', '--soak', '1s');
    await good('zone', 'promote', OLD, '--yes');
    ingressLoad = startHttpLoadGenerator({
      url: `http://${INGRESS_HOST}/`,
      rate: 10,
      keepAlive: false,
      lookup: lookup(),
    });
    border = (await machinesOf(OLD)).get('border-0') ?? assert.fail('no border');
    await good('etcd', 'backup', OLD, '--cron', CRON, '--time-zone', 'Europe/Berlin', '--keep-monthly', '12');
    await good('zone', 'watch', OLD, '--after', '1h', '--most', '2');
    await kubectl(border, 'delete', 'configmap,secret', 'carried', '--ignore-not-found');
    await kubectl(border, 'create', 'configmap', 'carried', '--from-literal=value=a setting');
    await kubectl(border, 'create', 'secret', 'generic', 'carried', '--from-literal=value=a password');
    load = startHttpLoadGenerator({ url: SERVICE_URL, rate: 10, keepAlive: false, lookup: lookup() });
  });
  after(async () => {
    await Promise.all([load?.stop(), ingressLoad?.stop()]);
    rmSync(folder, { recursive: true });
  });

  test('refuses a zone with a volume that is not annotated as recreatable', async () => {
    const volume = {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: 'ledger' },
      spec: {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        hostPath: { path: '/tmp/ledger' },
      },
    };
    const apply = `kubectl --kubeconfig ${await adminKubeconfig(border)} apply -f -`;
    await inside(border, 'sh', '-c', `echo '${JSON.stringify(volume)}' | ${apply}`);
    const refused = await upgrade('--plan');
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /the data on its volumes would be lost: ledger/);
    await kubectl(border, 'annotate', 'pv', 'ledger', 'zonewright.dev/recreatable=true');
  });

  test('has a plan that names the objects left behind, and the schedule and watch that are carried over', async () => {
    const { stdout } = await upgrade('--plan');
    assert.match(
      stdout,
      /^Kubernetes objects left behind: .*ConfigMap default\/carried.*Secret default\/carried/m,
    );
    assert.match(stdout, /^Schedules: carried over from zone07: backup-zone08 /m);
    assert.match(stdout, /^Watch: carried over from zone07/m);
    assert.match(stdout, /^deletes schedules: backup-zone07;/m);
  });

  test('is undone completely if it is aborted after the new zone serves', async () => {
    assert.equal((await upgrade('--yes', '--soak', '1h', '--detach')).code, 0);
    await waitForHeadline(/zone08 to be healthy until/);
    assert.deepEqual(await states(), { [OLD]: 'active', [NEW]: true });
    await good('op', 'abort', UPGRADE, '--yes');
    assert.match((await run('op', 'show', UPGRADE, '--follow', '--json')).stdout, /everything was undone/);
    assert.deepEqual(await states(), { [OLD]: true });
    assert.deepEqual(await schedules(), [[`backup-${OLD}`, CRON, 'Europe/Berlin']]);
    assertNoLoss();
  });

  test('survives killed Temporal workers, and destroys the old zone after approval', async () => {
    assert.equal((await upgrade('--yes', '--carry-objects', '--detach')).code, 0);
    await waitForHeadline(/create-zone08 to create zone08/);
    await terminateProcesses(
      sandbox().processes.filter(({ name }) => name === 'workers'),
      0,
    );
    await good('sandbox', 'up');
    await waitForHeadline(/Destroy zone07\?/);
    await good('op', 'approve', UPGRADE);
    assert.match((await run('op', 'show', UPGRADE, '--follow', '--json')).stdout, /"state": "done"/);
    assert.deepEqual(await states(), { [NEW]: true });
    assertNoLoss();
  });

  test("has given the new zone the old one's schedule, retention, watch, ConfigMap and Secret", async () => {
    assert.deepEqual(await schedules(), [[`backup-${NEW}`, CRON, 'Europe/Berlin']]);
    assert.equal((await json<Documents['backups/1']>('etcd', 'backups', NEW)).retention.rules.monthly, 12);
    const { watched } = await json<Documents['zone/1']>('zone', 'show', NEW);
    assert.deepEqual([watched?.afterMs, watched?.most], [3_600_000, 2]);
    const newBorder = (await machinesOf(NEW)).get('border-0') ?? assert.fail('no border');
    const read = (kind: string) => kubectl(newBorder, 'get', kind, 'carried', '-o', 'jsonpath={.data.value}');
    assert.equal(await read('configmap'), 'a setting');
    assert.equal(Buffer.from(await read('secret'), 'base64').toString(), 'a password');
  });

  test('leaves no schedule once the new zone is destroyed too', async () => {
    await Promise.all([load.stop(), ingressLoad.stop()]);
    await good('zone', 'promote', NEW, '--withdraw', '--yes');
    await good('zone', 'destroy', NEW, '--yes');
    assert.deepEqual(await schedules(), []);
  });
});
