/** The zone that every upgrade test creates with an old release, and the steps that all of those tests take. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { isOlderRelease } from '../../domain/release.ts';
import { type LoadTestReport, startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { asYaml, deployment, object, service as kubernetesService } from '../services/manifest-fixtures.ts';
import { inventory } from './cli.ts';
import { isReady, kubectl, type Machine, machinesOf, nodes } from './machines.ts';
import type { Cli, OldRelease } from './old-release.ts';

export const ZONE = 'zone03';
export const ROLL = `roll-${ZONE}-web`;
export const SCHEDULE = `backup-${ZONE}`;
const REQUESTS_PER_SECOND = 50;
const OUTLIVES_ZONE = /^(delegation-set|image|kms-key|s3-prefix|snapshot) /;

export const SHOP_SERVICE = `shop:
  from: shop.yaml
  public_endpoints: [{ name: shop, port: 8080, scheme: http }]
`;

/** An application whose pods answer with a page that they build from a ConfigMap and a Secret. */
export const shopManifests = (version: string): string =>
  asYaml([
    deployment('shop', {
      container: {
        image: 'zonewright.dev/busybox:1',
        command: [
          'sh',
          '-c',
          'echo "shop $VERSION $PASSWORD" > /www/index.html; exec httpd -f -p 8080 -h /www',
        ],
        envFrom: [{ configMapRef: { name: 'shop' } }, { secretRef: { name: 'shop' } }],
        readinessProbe: { httpGet: { path: '/', port: 8080 }, periodSeconds: 1 },
        volumeMounts: [{ name: 'www', mountPath: '/www' }],
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
      },
      pod: {
        volumes: [{ name: 'www', emptyDir: {} }],
        terminationGracePeriodSeconds: 1,
        securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } },
      },
    }),
    kubernetesService('shop'),
    object('ConfigMap', 'shop', { data: { VERSION: version } }),
    object('Secret', 'shop', { stringData: { PASSWORD: 'correct-horse' } }),
  ]);

export interface BackupDone {
  readonly result: { readonly backup: string; readonly verdict: string };
}

export const roll = (file: string, soak = '1s'): string[] => [
  ...`service roll ${ZONE} web --yes --soak ${soak} --file`.split(' '),
  file,
];

export async function machine(name: string): Promise<Machine> {
  const found = (await machinesOf(ZONE)).get(name);
  assert.ok(found, `${name} is not running`);
  return found;
}

export const questionOf = async (cli: Cli, id: string): Promise<string | undefined> =>
  (await cli.json<{ explanation: { question?: { id: string } } }>('op', 'explain', id)).explanation.question
    ?.id;

export const configMaps = async (): Promise<string> =>
  kubectl(await machine('border-0'), 'get', 'configmap', '-o', 'name');

export const versionsServed = ({ answers }: LoadTestReport): string[] =>
  [...new Set(Object.keys(answers).map((answer) => answer.split(' ')[1] ?? ''))].toSorted();

export async function assertWorkers(...names: string[]): Promise<void> {
  const machines = await machinesOf(ZONE);
  const expected = names.map((name) => `${machines.get(name)?.id}.worker.zone.local`);
  const ready = (await nodes(await machine('border-0'))).filter(isReady).map(({ metadata }) => metadata.name);
  assert.deepEqual(ready.toSorted(), expected.toSorted());
}

export function upgradeScenario(release: OldRelease) {
  const { oldCli, newCli } = release;
  // The helpers that enter machines find the sandbox by this variable.
  process.env['ZONEWRIGHT_SANDBOX_HOME'] = release.home;
  let atStart: string[];

  const hasManifests = !isOlderRelease(release.release, '0.4.0');

  /** The release's example services, answering with another version. Since 0.4.0 they include `shop`, from manifests. */
  function servicesFile(version: string, edit = (text: string) => text): string {
    const path = join(release.home, `services-${version}.yml`);
    const example = readFileSync(release.example('services.yml'), 'utf8');
    writeFileSync(
      path,
      edit(example.replace('web v1', `web ${version}`)) + (hasManifests ? SHOP_SERVICE : ''),
    );
    return path;
  }

  /** Writes the manifests that the services file names. */
  const writeShop = (version: string): void =>
    writeFileSync(join(release.home, 'shop.yaml'), shopManifests(version));

  /** Runs `body` while the service is under load, and fails if a request does. */
  async function withoutLoss(
    t: TestContext,
    body: () => Promise<unknown>,
    service = 'web',
  ): Promise<LoadTestReport> {
    const load = startHttpLoadGenerator({
      url: `http://${(await machine('border-0')).publicIp}/`,
      host: `${service}.${ZONE}.${release.state.environmentDomain}`,
      rate: REQUESTS_PER_SECOND,
      keepAlive: true,
    });
    t.after(() => load.stop());
    await body();
    const report = await load.stop();
    t.diagnostic(`${report.sent} requests, ${report.failed} failed`);
    assertRequests(report, { minSent: (release.release === '0.1.0' ? 1 : 2) * REQUESTS_PER_SECOND });
    return report;
  }

  async function createZone(): Promise<void> {
    await release.up();
    atStart = await inventory();
    await oldCli.good('zone', 'create', release.example('zone.yaml'), '--yes');
    writeShop('v1');
    await oldCli.good('service', 'apply', servicesFile('v1'), '--zone', ZONE, '--soak', '1s', '--yes');
  }

  function testRoll(from: string, to: string): void {
    test('a roll loses no request', async (t) => {
      const report = await withoutLoss(t, () => newCli.good(...roll(servicesFile(to))));
      assert.deepEqual(versionsServed(report), [from, to]);
    });
  }

  function testJoinAndRemoval(): void {
    test('a worker joins', async () => {
      await newCli.good('node', 'join', ZONE, '--yes');
      await assertWorkers('worker-0', 'worker-1', 'worker-2');
    });

    test('a worker is removed without a lost request', async (t) => {
      await withoutLoss(t, () => newCli.good('node', 'remove', ZONE, 'worker-0', '--yes'));
      await assertWorkers('worker-1', 'worker-2');
    });
  }

  async function destroyZone(): Promise<void> {
    await newCli.good('zone', 'destroy', ZONE, '--yes');
    const left = (await inventory()).filter((item) => !atStart.includes(item) && !OUTLIVES_ZONE.test(item));
    assert.deepEqual(left, []);
  }

  return {
    hasManifests,
    writeShop,
    servicesFile,
    withoutLoss,
    createZone,
    testRoll,
    testJoinAndRemoval,
    destroyZone,
  };
}
