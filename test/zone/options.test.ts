/** A zone with optional features: load balancers, a custom CIDR block, extra disks, tags and a Helm chart. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inside, kubectl, powerCut } from '../system/machines.ts';
import { awsProxy, good, root, run } from '../system/cli.ts';
import { assertRequests } from '../request-loss.ts';
import { lookup, OwnZone } from './own-zone.ts';

suite('a zone with load balancers, disks, tags and a chart', { timeout: 3_600_000 }, () => {
  const zone = new OwnZone(13);
  const database = {
    instanceType: 'm6id.large',
    count: 1,
    pods: false,
    tenancy: 'dedicated',
    ephemeral: true,
    dataVolume: { sizeGib: 8 },
  };
  const chart = join(root, 'examples/resources/greeter');
  before(() =>
    zone.create({
      'network.cidr': '10.20.0.0/20',
      'border.count': 2,
      'border.loadBalancer': true,
      api: { by: 'load-balancer', from: ['198.18.0.0/15'] },
      workers: [{ instanceType: 't3.medium', count: 1, labels: { 'example.com/pool': 'old' } }, database],
      tags: { team: 'platform', project: 'one', 'cost center': '7' },
      resources: [{ name: 'hello', chart, values: { greeting: 'good day' } }],
    }),
  );
  after(async () => {
    await zone.destroy();
    assert.deepEqual(await tagsOfAll(), []);
  });

  /** Returns the distinct combinations of user-defined tags on the zone's resources. */
  const tagsOfAll = async () => {
    const own = (await awsProxy().inventory()).filter(({ tags }) => tags['zonewright:zone'] === zone.name);
    return [...Map.groupBy(own, ({ tags }) => `${tags['team']} ${tags['project']}`)].map(([tags, items]) =>
      items.length === own.length ? tags : `${tags}: ${items.map(({ id }) => id).join()}`,
    );
  };
  const apiStatus = async (): Promise<number | undefined> => {
    const ca = await inside(await zone.machine('director-0'), 'cat', '/etc/kubernetes/pki/ca.crt');
    const request = get(`https://director.${zone.domain}:6443/readyz`, {
      ca,
      lookup: lookup(),
      agent: false,
      signal: AbortSignal.timeout(8_000),
    });
    const [answer] = (await once(request, 'response')) as [IncomingMessage];
    return answer.resume().statusCode;
  };

  test("matches its file, and a machine's host name has its slot", async () => {
    assert.match((await good('zone', 'drift', zone.name)).stdout, /matches its zone manifest/);
    assert.deepEqual(await tagsOfAll(), ['platform one']);
    const border = await zone.machine('border-1');
    assert.equal(border.privateIp, '10.20.2.10');
    assert.equal((await inside(border, 'hostname')).trim(), `${border.id}.border-1.zone.local`);
  });

  test('its chart runs, and the API server reaches pods, as webhooks and aggregated APIs need it', async () => {
    const path = '/api/v1/namespaces/default/services/hello:80/proxy/';
    assert.equal(await kubectl(await zone.machine('border-0'), 'get', '--raw', path), 'good day\n');
  });

  test('serves the API at its DNS name, and never routes to an empty director slot', async () => {
    for (let request = 0; request < 12; request++) assert.equal(await apiStatus(), 200);
  });

  test("updates labels, tags, ports and the API's allowed sources in place", async () => {
    const { stderr, stdout } = await zone.update({
      'workers.0.labels': { 'example.com/pool': 'new' },
      labels: { 'example.com/site': 'a' },
      tags: { team: 'web' },
      'border.publicPorts': [80, 6379],
      'api.from': ['192.0.2.0/24'],
    });
    assert.match(stderr, /load balancer ports:\n {2}\+ tcp 6379\n {2}− tcp 443/);
    assert.match(stdout, /joined: none; removed: none/);
    assert.deepEqual(await tagsOfAll(), ['web undefined']);
    const labelled = await kubectl(
      await zone.machine('border-0'),
      'get',
      'nodes',
      '-o',
      'name',
      '-l',
      'example.com/pool=new,example.com/site=a',
    );
    assert.equal(labelled, `node/${(await zone.machine('worker-0')).id}.worker.zone.local\n`);
    await assert.rejects(apiStatus(), { name: 'AbortError' });
  });

  test("keeps a replaced worker's data volume but not its scratch disk, and no update deletes the volume", async () => {
    const old = await zone.machine('worker-1');
    await inside(
      old,
      'sh',
      '-ec',
      'for at in data scratch/0; do mountpoint /srv/$at; echo kept >/srv/$at/row; done; sync',
    );
    await good('node', 'replace', zone.name, 'worker-1', '--yes', '--on-failure', 'keep');
    const next = await zone.machine('worker-1');
    assert.notEqual(next.id, old.id);
    assert.equal(await inside(next, 'grep', '-r', 'kept', '/srv'), '/srv/data/row:kept\n');
    const { stderr } = await run('zone', 'update', zone.file({ 'workers.1.dataVolume.sizeGib': 9 }), '--yes');
    assert.match(stderr, /no node pool has room for worker-1/);
    assert.deepEqual(await tagsOfAll(), ['web undefined']);
  });

  test('a border is drained and replaced without a lost request', async (t) => {
    await zone.serve(2);
    const load = zone.load();
    await good('node', 'replace', zone.name, 'border-0', '--yes', '--on-failure', 'keep').finally(() =>
      load.stop(),
    );
    const report = load.report();
    t.diagnostic(`${report.failed} of ${report.sent} requests failed`);
    assertRequests(report, { minSent: 200 });
  });

  test('the load balancer stops using a border without power within 20 s', async (t) => {
    const load = zone.load();
    t.after(() => load.stop());
    const border = await zone.machine('border-1');
    const fromMs = load.report().seconds * 1_000;
    await powerCut(border);
    await sleep(30_000);
    const report = await load.stop();
    const lastMs = Math.max(fromMs, ...report.failures.map(({ sentMs }) => sentMs));
    t.diagnostic(
      `${report.failed} of ${report.sent} requests failed, the last after ${Math.round(lastMs - fromMs)} ms`,
    );
    // It takes two failed health checks, 5 s apart. Until then at most every second request goes to the dead border.
    assertRequests(report, { minSent: 500, outage: { fromMs, untilMs: fromMs + 20_000, maxFailures: 200 } });
  });
});
