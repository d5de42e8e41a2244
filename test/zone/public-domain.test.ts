/**
 * Two zones serve one service under the environment's domain, over HTTPS. Their borders get wildcard certificates through
 * DNS-01 with their own IAM role. Traffic is split between the zones by weight, and fails over when one loses its border.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { startHttpLoadGenerator, type LoadGenerator } from '../../sandbox/load/load.ts';
import { createServerKeyPair, fetchHttps } from '../agents/acme-fixture.ts';
import { Browser } from '../agents/browser.ts';
import { machineConfig, makeRoot } from '../agents/machine-fixture.ts';
import { ROUTE53_HOST } from '../agents/route53-proxy.ts';
import { assertRequests } from '../request-loss.ts';
import { awsProxy, good, root, until } from '../system/cli.ts';
import { inside, powerCut, type Machine } from '../system/machines.ts';
import { InternetServices } from './internet-services.ts';
import { lookup, OwnZone } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

const DOMAIN = 'dev.zonewright.test';
const SERVICE_URL = `https://web.${DOMAIN}/`;
const PROXY_PORT = 3_128;
/** Route 53 needs three failed checks, 10 s apart. Resolvers then keep the old answer for the zone file's TTL. */
const FAILOVER_MS = 60_000;

suite('two zones behind one public domain', { timeout: 2_400_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-public-domain-'));
  /** The zones run different versions of the service, so that a response shows which zone sent it. */
  const blue = new OwnZone(3);
  const green = new OwnZone(4);
  const versions = new Map([
    [blue, 'v1'],
    [green, 'v2'],
  ]);
  let outside: InternetServices;
  let acmeRoot: string;

  before(async () => {
    await sharedSandbox();
    outside = await InternetServices.start(folder, {});
    const { authority, directory } = outside;
    acmeRoot = await fetchHttps(outside.roots, authority);
    const https = { contact: 'ops@example.test', directory, authority, domain: DOMAIN, challenge: 'dns' };
    for (const [zone, version] of versions) {
      await zone.create({ https, 'border.loadBalancer': true });
      await redirectRoute53ToSandbox(await zone.machine('border-0'), new URL(directory).hostname);
      const text = readFileSync(join(root, 'examples/services.yml'), 'utf8').replace(
        'web v1',
        `web ${version}`,
      );
      await good(
        'service',
        'apply',
        zone.write('services.yml', text),
        '--zone',
        zone.name,
        '--yes',
        '--soak',
        '1s',
      );
    }
  });
  after(async () => {
    await outside.stop();
    rmSync(folder, { recursive: true });
  });

  const startLoad = (): LoadGenerator =>
    startHttpLoadGenerator({ url: SERVICE_URL, ca: acmeRoot, rate: 10, keepAlive: false, lookup: lookup() });
  const versionsIn = (answers: Readonly<Record<string, number>>) =>
    [...new Set(Object.keys(answers).map((line) => line.split(' ')[1] ?? line))].toSorted();

  async function versionsServedFor(seconds: number): Promise<string[]> {
    const load = startLoad();
    await sleep(seconds * 1_000);
    const report = await load.stop();
    assertRequests(report, { minSent: seconds * 5 });
    return versionsIn(report.answers);
  }

  test('each zone has a certificate for the domain before any DNS record points at it', async () => {
    for (const [zone, version] of versions) {
      const host = await outside.find(`border.${zone.domain}`);
      const browser = new Browser({ find: () => ({ host, port: 443 }), ca: [acmeRoot] });
      for (const url of [SERVICE_URL, `https://border.${zone.domain}/web`])
        await until(
          `${zone.name} to serve ${url}`,
          120,
          async () => {
            const { text } = await browser.open(url).catch(async (error: unknown) => {
              assert.fail(`${String(error)}\n${(await good('service', 'routes', zone.name)).stdout}`);
            });
            assert.match(text, new RegExp(`^web ${version} `));
            return true;
          },
          3_000,
        );
    }
  });

  test('the borders answered the challenges with their own role, and AWS refused none of their calls', async () => {
    const calls = await awsProxy().calls();
    for (const zone of versions.keys()) {
      const { id } = await zone.machine('border-0');
      const own = calls.filter(
        ({ service, identity }) => service === 'route53' && identity?.endsWith(`/${id}`),
      );
      assert.ok(own.some(({ action }) => action === 'ChangeResourceRecordSets'));
      assert.deepEqual(
        own.filter(({ status }) => status !== 200),
        [],
      );
    }
  });

  test('the promoted zone gets all traffic', async () => {
    await good('zone', 'promote', blue.name, '--yes');
    assert.deepEqual(await versionsServedFor(10), ['v1']);
  });

  test('both zones get traffic when it is split', async () => {
    await good('zone', 'promote', green.name, '--share', '50', '--yes');
    const load = startLoad();
    // The resolver asks again only when the TTL has expired.
    await until(
      'both zones to answer',
      120,
      async () => versionsIn(load.report().answers).length === 2,
    ).finally(() => load.stop());
    assert.deepEqual(versionsIn(load.report().answers), ['v1', 'v2']);
    assertRequests(load.report(), { minSent: 2 });
  });

  test('a standby zone gets traffic only after the other zone fails', async (t) => {
    await good('zone', 'promote', green.name, '--share', '0', '--yes');
    assert.deepEqual(await versionsServedFor(30), ['v1']);
    const load = startLoad();
    await powerCut(await blue.machine('border-0'));
    await sleep(FAILOVER_MS + 20_000);
    const report = await load.stop();
    t.diagnostic(
      `the last failed request was sent after ${Math.round(Math.max(...report.failures.map(({ sentMs }) => sentMs)))} ms`,
    );
    assert.ok(versionsIn(report.answers).includes('v2'));
    assertRequests(report, { minSent: 600, outage: { fromMs: 0, untilMs: FAILOVER_MS, maxFailures: 600 } });
  });
});

/** Makes the border's HTTPS agent reach the sandbox under Route 53's host name. It keeps its own credentials. */
async function redirectRoute53ToSandbox(border: Machine, acmeHost: string): Promise<void> {
  const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
  const { files, remove } = makeRoot(machineConfig('border'));
  const { key, cert } = await createServerKeyPair(files, authority, [ROUTE53_HOST]).finally(remove);
  const at = '/run/systemd/system/zonewright-https.service.d';
  const environment = `HTTPS_PROXY=http://127.0.0.1:${PROXY_PORT} NO_PROXY=${acmeHost} AWS_CA_BUNDLE=${at}/ca.pem`;
  const texts = {
    'proxy.mts': readFileSync(join(root, 'test/agents/route53-proxy.ts'), 'utf8'),
    'key.pem': key,
    'cert.pem': cert,
    'ca.pem': authority.certificatePem,
    'route53.conf': `[Service]\nEnvironment=${environment}\n`,
  };
  for (const [name, text] of Object.entries(texts))
    await inside(border, 'sh', '-c', `mkdir -p ${at} && printf %s "$0" >${at}/${name}`, text);
  const proxy = [
    '/usr/local/bin/node',
    `${at}/proxy.mts`,
    String(PROXY_PORT),
    `${at}/key.pem`,
    `${at}/cert.pem`,
  ];
  await inside(border, 'systemd-run', '--collect', ...proxy);
  await inside(border, 'sh', '-ec', 'systemctl daemon-reload; systemctl restart zonewright-https');
}
