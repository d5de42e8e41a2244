/**
 * An earlier release installs a control plane, creates the small zone of its `init` with a second pool, and leaves the release of an
 * application at its canary. This checkout then runs `control-plane upgrade`. Every machine of the zone boots the old image. Each test builds
 * on those before it.
 */
import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, suite, test } from 'node:test';
import { isOlderRelease, ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { assertRequests } from '../request-loss.ts';
import { eventually, until } from '../waiting.ts';
import { dedicatedPool, deploymentFor } from '../zone/demand.ts';
import { computerOf, ec2, SANDBOX_HOME, sandboxCall, setInYaml, state } from './empty-account.ts';
import { BORDER_KUBECONFIG } from './admin-kubeconfig.ts';
import { inside } from './machines.ts';
import { obtainCheckout, type Release } from './old-checkout.ts';
import { SHOP_SERVICE, shopManifests, versionsServed } from './upgrade-scenario.ts';

// The helpers that enter machines find the sandbox by this variable.
process.env['ZONEWRIGHT_SANDBOX_HOME'] = SANDBOX_HOME;

const APPLY = 'service apply services.yml --zone zone01 --soak 1s --yes';
const REQUESTS_PER_SECOND = 20;

const alice = computerOf('alice');
const servicesFile = join(alice.folder, 'services.yml');
const writeShop = (version) => writeFileSync(join(alice.folder, 'shop.yaml'), shopManifests(version));
let border, release, oldBackup;

async function findBorder() {
  const Filters = [{ Name: 'tag:zonewright:step', Values: ['machines/border-0/instance'] }];
  const [{ InstanceId, PublicIpAddress }] = (await ec2.describeInstances({ Filters })).Reservations[0]
    .Instances;
  return { id: InstanceId, publicIp: PublicIpAddress };
}

const kubectl = (...args) => inside(border, 'kubectl', `--kubeconfig=${BORDER_KUBECONFIG}`, ...args);
const isIdle = async () => (await alice.json('zonewright op list')).operations.length === 0;
const shopUrl = () => `http://${border.publicIp}/shop/`;

async function assertShopServes(version) {
  const response = await fetch(shopUrl(), { headers: { connection: 'close' } });
  assert.equal(await response.text(), `shop ${version} correct-horse\n`);
}

/** Runs the commands under load, and returns the versions that answered. No request may fail. */
async function withoutLoss(t, ...commands) {
  const load = startHttpLoadGenerator({ url: shopUrl(), rate: REQUESTS_PER_SECOND, keepAlive: true });
  t.after(() => load.stop());
  for (const command of commands) await alice.run(command);
  const report = await load.stop();
  t.diagnostic(`${report.sent} requests, ${report.failed} failed`);
  assertRequests(report, { minSent: 2 * REQUESTS_PER_SECOND });
  return versionsServed(report);
}

export async function testUpgradeOfInstalledControlPlane(version: Release): Promise<void> {
  const cli = `'${process.execPath}' '${await obtainCheckout(version)}/clients/cli/main.ts'`;
  suite(`an installed control plane of ${version}, with an application`, () => declareTests(version, cli));
}

function declareTests(version: Release, oldCli: string): void {
  before(async () => {
    await alice.run(`${oldCli} init --region ${state.region} --no-domain --name prod --small`);
    alice.useSandbox();
    alice.writeServerFiles();
    assert.equal((await alice.json(`${oldCli} control-plane up --yes --files files`)).release, version);
    setInYaml(join(alice.folder, 'zone.yaml'), {
      'workers.1': dedicatedPool('batch', { instanceType: 't3.small', max: 1 }),
    });
    await alice.run(`${oldCli} zone create zone.yaml --yes`);
    border = await findBorder();
    appendFileSync(servicesFile, `${SHOP_SERVICE}  strategy: { canary: { instances: 1 } }\n`);
    writeShop('v1');
    await alice.run(`${oldCli} ${APPLY}`);
    oldBackup = (await alice.json(`${oldCli} etcd backup zone01`)).result.backup;
    writeShop('v2');
    await alice.run(`${oldCli} ${APPLY} --detach`);
    const blocked = async () => (await alice.json(`${oldCli} op list --state blocked`)).operations[0]?.id;
    release = await until('the release to ask', 180, blocked, 3_000);
    assert.match((await alice.json(`${oldCli} op explain ${release}`)).explanation.question.id, /^canary-/);
  });

  test('the upgrade replaces the instance and keeps its address, while both versions serve', async (t) => {
    const old = await alice.json('zonewright control-plane status');
    assert.deepEqual(await withoutLoss(t, 'zonewright control-plane upgrade --yes'), ['v1', 'v2']);
    const now = await alice.json('zonewright control-plane status');
    assert.deepEqual([now.release, now.address], [ZONEWRIGHT_VERSION, old.address]);
    assert.notEqual(now.instanceId, old.instanceId);
  });

  test('the open release takes its answer, and finishes', async (t) => {
    await withoutLoss(
      t,
      `zonewright op decide ${release} continue`,
      `zonewright op show ${release} --follow --wait 5m`,
    );
    await assertShopServes('v2');
    assert.match(await kubectl('get', 'deployment', 'shop'), /^shop +2\/2 /m);
  });

  test('the zone is healthy, has not drifted, and its unchanged services plan no change', async () => {
    await alice.run('zonewright zone health zone01');
    await alice.run('zonewright zone drift zone01');
    const { plan } = await alice.json('zonewright service plan services.yml --zone zone01');
    assert.deepEqual(plan.unchanged.toSorted(), ['hello', 'shop']);
  });

  test(`the application rolls back to the version that ${version} stored`, async (t) => {
    await withoutLoss(t, 'zonewright service rollback zone01 shop --yes');
    await assertShopServes('v1');
  });

  for (const [which, cli, from, to] of [
    ['old', oldCli, 'v1', 'v3'],
    ['new', 'zonewright', 'v3', 'v4'],
  ])
    test(`the ${which} CLI releases the application`, async (t) => {
      setInYaml(servicesFile, { 'shop.strategy': {} });
      writeShop(to);
      assert.deepEqual(await withoutLoss(t, `${cli} ${APPLY}`), [from, to]);
    });

  test('the old schedule produces a proven backup', async () => {
    const { result } = await alice.json('zonewright schedule trigger backup-zone01');
    assert.deepEqual([result.verdict, result.problems], ['proven', undefined]);
  });

  test(`the backup of ${version} is restored, with the application as it was then`, async () => {
    await assertShopServes('v4');
    await alice.run(`zonewright etcd restore zone01 ${oldBackup} --yes`);
    await eventually(() => assertShopServes('v1'), 120);
    await alice.run('zonewright etcd backup zone01 --strict');
    assert.match(await alice.run(`${oldCli} etcd backups zone01`), new RegExp(`${oldBackup} +proven`));
  });

  test('the old CLI joins a worker node', async () => {
    await alice.run(`${oldCli} node join zone01 --pool 0 --yes`);
    assert.equal((await kubectl('get', 'nodes')).match(/worker\S* +Ready /g).length, 2);
  });

  test(`the pool watch that ${version} started grows and shrinks a pool, as the old border reports`, async () => {
    const nodes = async () =>
      JSON.parse(await kubectl('get', 'nodes', '-l', 'pool=batch', '-o', 'json')).items;
    writeFileSync(join(alice.folder, 'report.yaml'), deploymentFor('batch', 'report'));
    await alice.run('zonewright service apply report.yaml --zone zone01 --yes --on-failure roll-back');
    assert.equal((await nodes()).length, 1);
    await alice.run('zonewright service rm zone01 report --yes');
    await eventually(async () => assert.deepEqual(await nodes(), []), 180, 3_000);
    await until('the removal to end', 60, isIdle, 2_000);
  });

  // Since 0.6.0, `init` turns the zone watch on.
  if (!isOlderRelease(version, '0.6.0'))
    test(`the zone watch that ${version} started replaces a terminated worker node`, async () => {
      const workers = async (): Promise<string[]> =>
        JSON.parse(await kubectl('get', 'nodes', '-o', 'json'))
          .items.filter(({ metadata }) => metadata.name.includes('worker'))
          .map(({ spec }) => spec.providerID.split('/').at(-1));
      const before = await workers();
      await ec2.terminateInstances({ InstanceIds: [before[0]] });
      const isReplaced = async () => {
        const now = await workers();
        return now.length === before.length && !now.includes(before[0]);
      };
      await until('the replacement', 720, isReplaced, 5_000);
      await eventually(() => alice.run('zonewright zone health zone01'), 180, 3_000);
      await until('the repair to end', 120, isIdle, 2_000);
    });

  test('the zone and the control plane are deleted', async () => {
    await alice.run('zonewright zone destroy zone01 --yes');
    await alice.run('zonewright control-plane down --yes');
    const isInEc2 = ({ kind }) => ['instance', 'vpc', 'elastic-ip', 'volume'].includes(kind);
    assert.deepEqual((await sandboxCall('inventory')).filter(isInEc2), []);
  });
}
