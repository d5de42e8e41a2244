/** A zone is hardened by default, and its border runs the operations with limited permissions. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { AuditEvent } from '../../domain/logs/audit-events.ts';
import { BORDER_KUBECONFIG } from '../system/admin-kubeconfig.ts';
import { good, json, until } from '../system/cli.ts';
import { inside, kubectl, machinesOf } from '../system/machines.ts';
import { healthProblems } from './own-zone.ts';
import { StoryZone } from './stories.ts';
import { assertCanaries, assertServiceAnswers, createCanaries, type Canaries } from './recovery-checks.ts';

const NO_QUESTIONS = ['--yes', '--on-failure', 'keep'];

suite('a hardened zone', { timeout: 1_800_000 }, () => {
  const zone = new StoryZone('default settings');
  let canaries: Canaries;
  before(() => zone.open());
  after(() => zone.destroy());

  const workers = () => machinesOf(zone.name, 'worker-*');
  const asAdmin = async (...args: string[]) => kubectl(await zone.machine('border-0'), ...args);
  const asBorder = async (...args: string[]) =>
    inside(await zone.machine('border-0'), 'kubectl', '--kubeconfig', BORDER_KUBECONFIG, ...args);
  const audit = async (...options: string[]) =>
    (await json<{ events: AuditEvent[] }>('zone', 'audit', zone.name, ...options)).events;

  async function assertBorderIsLimited(): Promise<void> {
    assert.match(await asBorder('get', 'nodes'), / Ready /);
    await assert.rejects(asBorder('get', 'secrets', '-A'), /Forbidden/);
    await assert.rejects(asBorder('get', 'clusterrolebindings'), /Forbidden/);
  }

  async function assertIsAudited(configMap: string): Promise<void> {
    await asAdmin('create', 'configmap', configMap);
    await asAdmin('get', 'configmap', configMap);
    const isLogged = async () =>
      (await audit('--grep', `get /api/.*/configmaps/${configMap} 200`)).length > 0;
    await until(`${configMap} to be in the audit log`, 90, isLogged, 10_000);
  }

  test("has its resources, although the border's own certificate cannot create them", async () => {
    assert.match(await asAdmin('-n', 'web', 'get', 'resourcequota', '-o', 'name'), /share/);
    await assertBorderIsLimited();
    assert.deepEqual(await healthProblems(zone.name), []);
  });

  test('runs hardened kubelets', async () => {
    const [{ id }] = (await workers()).values();
    const node = `${id}.worker.zone.local`;
    const { kubeletconfig } = JSON.parse(
      await asAdmin('get', '--raw', `/api/v1/nodes/${node}/proxy/configz`),
    ) as {
      kubeletconfig: Record<string, unknown>;
    };
    assert.deepEqual([kubeletconfig['protectKernelDefaults'], kubeletconfig['podPidsLimit']], [true, 16_384]);
  });

  test('starts and rolls a service', async () => {
    await zone.serve(2);
    await good('service', 'restart', zone.name, 'web', '--soak', '1s', ...NO_QUESTIONS);
    await assertServiceAnswers(zone);
  });

  test('joins a node, and drains and removes another', async () => {
    const [old] = (await workers()).keys();
    await good('node', 'join', zone.name, ...NO_QUESTIONS);
    const joined = [...(await workers()).keys()].find((name) => name !== old);
    await good('node', 'remove', zone.name, old, ...NO_QUESTIONS);
    assert.deepEqual([...(await workers()).keys()], [joined]);
    await assertServiceAnswers(zone);
  });

  test('takes a backup with its canary Secret, and restores a namespace from it', async () => {
    canaries = await createCanaries(zone);
    await good('etcd', 'backup', zone.name);
    assert.match(await asAdmin('-n', 'kube-system', 'get', 'secrets'), /zonewright-backup-canary/);
    await asAdmin('-n', canaries.namespace, 'delete', 'secret,configmap', 'canary');
    await good('etcd', 'restore', zone.name, 'latest', '--namespace', canaries.namespace, ...NO_QUESTIONS);
    await assertCanaries(zone, canaries);
  });

  test("copies its audit log to the zone store, without a Secret's value", async () => {
    await assertIsAudited('last');
    const events = await audit();
    const restored = events.find(({ requestURI }) =>
      /canaries\/secrets\?fieldManager=zonewright/.test(requestURI),
    );
    assert.match(restored?.user.username ?? '', /^zonewright:border-admin:i-/);
    for (const value of [canaries.secret, btoa(canaries.secret), canaries.configMap])
      assert.ok(!JSON.stringify(events).includes(value));
    const { id } = await zone.machine('border-0');
    const ofBorder = await audit('--user', `zonewright:border:${id}`);
    assert.ok(ofBorder.some(({ requestURI }) => requestURI.includes('/eviction')));
    const refused = ofBorder.filter(({ responseStatus }) => responseStatus?.code === 403);
    assert.deepEqual(
      refused.filter(({ verb }) => verb !== 'list').map(({ verb, requestURI }) => `${verb} ${requestURI}`),
      [],
    );
  });

  let unhardenedBackup: string;

  test('can be turned off by "zone update", and the log of the replaced director stays', async () => {
    await zone.update({ 'kubernetes.hardened': false });
    assert.match(await asBorder('get', 'secrets', '-A'), /canary/);
    assert.notDeepEqual(await audit('--grep', '/eviction'), []);
    unhardenedBackup = (await json<{ result: { backup: string } }>('etcd', 'backup', zone.name)).result
      .backup;
  });

  test('can be turned on by "zone update"', async () => {
    await zone.update({ 'kubernetes.hardened': true });
    await assertBorderIsLimited();
    await assertServiceAnswers(zone);
    await assertIsAudited('opted-in');
  });

  test('limits the border again after restoring a backup in which it was cluster-admin', async () => {
    await good('etcd', 'restore', zone.name, unhardenedBackup, ...NO_QUESTIONS);
    await assertBorderIsLimited();
  });
});
