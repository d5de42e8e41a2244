/**
 * Release 0.7.0 installs a control plane, creates the small zone of its `init` with a second pool, and leaves the release of an
 * application at its canary. This checkout then upgrades the control plane and the border. Each test builds on those before it.
 */
import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, suite, test } from 'node:test';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { asYaml, deployment, object, service as kubernetesService } from '../services/manifest-fixtures.ts';
import { eventually, until } from '../waiting.ts';
import { dedicatedPool, deploymentFor } from '../zone/demand.ts';
import { BORDER_KUBECONFIG } from './admin-kubeconfig.ts';
import { computerOf, ec2, SANDBOX_HOME, setInYaml, state } from './empty-account.ts';
import { inside } from './machines.ts';
import { obtainCheckout } from './old-checkout.ts';

// The helpers that enter machines find the sandbox by this variable.
process.env['ZONEWRIGHT_SANDBOX_HOME'] = SANDBOX_HOME;

const OLD = '0.7.0';
const APPLY = 'service apply services.yml --zone zone01 --soak 1s --yes';
const UPGRADE = 'zonewright control-plane upgrade --yes';
const REQUESTS_PER_SECOND = 20;

const SHOP_SERVICE = `shop:
  from: shop.yaml
  public_endpoints: [{ name: shop, port: 8080, scheme: http }]
  strategy: { canary: { instances: 1 } }
`;

/** An application whose pods answer with a page that they build from a ConfigMap and a Secret. */
const shopManifests = (version: string): string =>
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

const oldCli = `'${process.execPath}' '${await obtainCheckout(OLD)}/clients/cli/main.ts'`;
const alice = computerOf('alice');
const servicesFile = join(alice.folder, 'services.yml');
const writeShop = (version) => writeFileSync(join(alice.folder, 'shop.yaml'), shopManifests(version));
let border, release, oldBackup;

async function findBorder() {
  const Filters = [
    { Name: 'tag:zonewright:step', Values: ['machines/border-0/instance'] },
    { Name: 'instance-state-name', Values: ['running'] },
  ];
  const [{ InstanceId, PublicIpAddress }] = (await ec2.describeInstances({ Filters })).Reservations[0]
    .Instances;
  return { id: InstanceId, publicIp: PublicIpAddress };
}

const KUBECTL = `kubectl --kubeconfig=${BORDER_KUBECONFIG}`;
const isIdle = async () => (await alice.json('zonewright op list')).operations.length === 0;
const shopUrl = () => `http://${border.publicIp}/shop/`;

async function assertShopServes(version) {
  const response = await fetch(shopUrl(), { headers: { connection: 'close' } });
  assert.equal(await response.text(), `shop ${version} correct-horse\n`);
}

/** Runs `body` under load, and returns the versions that answered. No request may fail. */
async function withoutLoss(t, body) {
  const load = startHttpLoadGenerator({ url: shopUrl(), rate: REQUESTS_PER_SECOND, keepAlive: true });
  t.after(() => load.stop());
  await body();
  const report = await load.stop();
  t.diagnostic(`${report.sent} requests, ${report.failed} failed`);
  assertRequests(report, { minSent: 2 * REQUESTS_PER_SECOND });
  return [...new Set(Object.keys(report.answers).map((answer) => answer.split(' ')[1] ?? ''))].toSorted();
}

/** The instance ids of the nodes that have a label. */
async function nodesWith(selector: string): Promise<string[]> {
  const { items } = JSON.parse(
    await inside(border, 'sh', '-c', `${KUBECTL} get nodes -l "$0" -o json`, selector),
  );
  return items
    .filter(({ metadata }) => metadata.name.includes('worker'))
    .map(({ spec }) => spec.providerID.split('/').at(-1));
}

suite(`a running zone of ${OLD}`, () => {
  before(async () => {
    await alice.run(`${oldCli} init --region ${state.region} --no-domain --name prod --small`);
    alice.useSandbox();
    alice.writeServerFiles();
    assert.equal((await alice.json(`${oldCli} control-plane up --yes --files files`)).release, OLD);
    setInYaml(join(alice.folder, 'zone.yaml'), {
      'workers.1': dedicatedPool('batch', { instanceType: 't3.small', max: 1 }),
      // The other tests on machines have obtained this version already.
      'kubernetes.version': '1.34.3',
      selfReplace: { afterSeconds: 30 },
    });
    await alice.run(`${oldCli} zone create zone.yaml --yes`);
    border = await findBorder();
    appendFileSync(servicesFile, SHOP_SERVICE);
    writeShop('v1');
    await alice.run(`${oldCli} ${APPLY}`);
    oldBackup = (await alice.json(`${oldCli} etcd backup zone01`)).result.backup;
    writeShop('v2');
    await alice.run(`${oldCli} ${APPLY} --detach`);
    const blocked = async () => (await alice.json(`${oldCli} op list --state blocked`)).operations[0]?.id;
    release = await until('the release to ask', 180, blocked, 3_000);
  });

  test('the upgrade is refused while the release is open', async () => {
    const refusal = await alice.run(UPGRADE, 3);
    assert.match(refusal, new RegExp(`must end on ${OLD}[^]*- ${release} [^]*op abort`));
    assert.doesNotMatch(refusal, /baked from|cannot list|supports only/);
  });

  test('once the release has ended, the upgrade replaces the instance without a failed request', async (t) => {
    const old = await alice.json('zonewright control-plane status');
    await withoutLoss(t, async () => {
      await alice.run(`zonewright op decide ${release} continue`);
      await until('the release to end', 300, isIdle, 2_000);
      await alice.run(UPGRADE);
    });
    const now = await alice.json('zonewright control-plane status');
    assert.deepEqual([old.release, now.release, now.address], [OLD, ZONEWRIGHT_VERSION, old.address]);
    assert.notEqual(now.instanceId, old.instanceId);
    await assertShopServes('v2');
  });

  test('the past operations are still listed and shown', async () => {
    const { operations } = await alice.json('zonewright op list --all');
    assert.equal(operations.find(({ type }) => type === 'CreateZone').state, 'done');
    assert.equal((await alice.json(`zonewright op show ${release}`)).operation.state, 'done');
  });

  test('under the old border, the old schedule produces a proven backup, and the old backup is kept', async () => {
    const { result } = await alice.json('zonewright schedule trigger backup-zone01');
    assert.deepEqual([result.verdict, result.problems], ['proven', undefined]);
    assert.match(await alice.run('zonewright etcd backups zone01'), new RegExp(`${oldBackup} +proven`));
  });

  test('under the old border, a release is refused', async () => {
    setInYaml(servicesFile, { 'shop.strategy': {} });
    writeShop('v3');
    assert.match(await alice.run(`zonewright ${APPLY}`, 3), /Run "zonewright migrate zone01"/);
  });

  test(`under the old border, the watches of ${OLD} grow a pool and replace a terminated worker node`, async () => {
    const [lost] = await nodesWith('!pool');
    await inside(border, 'sh', '-c', `echo "$0" | ${KUBECTL} create -f -`, deploymentFor('batch', 'report'));
    await until('the pool to grow', 240, async () => (await nodesWith('pool=batch')).length === 1, 3_000);
    await ec2.terminateInstances({ InstanceIds: [lost] });
    const isReplaced = async () => {
      const now = await nodesWith('!pool');
      return now.length === 1 && now[0] !== lost;
    };
    await until('the replacement', 420, isReplaced, 3_000);
    await until('the repair to end', 180, isIdle, 2_000);
    await eventually(() => assertShopServes('v2'), 120, 1_000);
  });

  test('after "migrate", the release works, and the zone is healthy and has not drifted', async (t) => {
    await alice.run('zonewright migrate zone01 --yes');
    border = await findBorder();
    await eventually(() => assertShopServes('v2'), 60, 1_000);
    assert.deepEqual(await withoutLoss(t, () => alice.run(`zonewright ${APPLY}`)), ['v2', 'v3']);
    await alice.run('zonewright zone health zone01');
    await alice.run('zonewright zone drift zone01');
  });
});
