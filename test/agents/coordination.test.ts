/** Tests services that hold locks in the discovery etcd under their own etcd users. Runs the example on real etcd. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { serviceDefinitionHandler } from '../../activities/service/definition-handlers.ts';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import { enforceServiceEtcdQuotas } from '../../activities/service/coordination-quota.ts';
import { deleteServiceEtcdUserAndKeys } from '../../activities/service/definitions.ts';
import { discoveryQueries } from '../../activities/service/discovery-queries.ts';
import { connectToDiscoveryEtcd } from '../../agents/discovery/client.ts';
import { routingProblems } from '../../domain/discovery/routers.ts';
import { parse } from '../../domain/input/parse.ts';
import { certificateProfilesOfService } from '../../domain/services/spec/credentials.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { handlerRunner, inActivity, uniqueOwner } from '../activities/run-handler.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { BORDER, TestDiscovery, WORKERS } from './discovery-fixture.ts';
import { untilValue } from '../waiting.ts';

const EXAMPLE = join(import.meta.dirname, '../../examples/services/leader.yml');
/** Never contacted: Kubernetes is queried only for worker node ports, and the example has none. */
const UNUSED_KUBERNETES: KubernetesAccess = {
  server: 'https://127.0.0.1:1',
  caFile: '',
  certFile: '',
  keyFile: '',
};
const watch = parse(servicesSchema, parseYaml(readFileSync(EXAMPLE), EXAMPLE), EXAMPLE)['watch']!;

suite('coordination', () => {
  let discovery: TestDiscovery;
  before(async () => {
    discovery = await TestDiscovery.start();
  });
  after(() => discovery.stop());

  const operator = () => discovery.access('border', BORDER, 'discovery-operator');
  const userOf = (service: string) => {
    const host = { ...WORKERS.a, role: 'worker' } as const;
    const [profile, ...more] = certificateProfilesOfService(host, service, watch.service_credentials);
    assert.ok(profile && more.length === 0);
    return discovery.access('worker', WORKERS.a.instanceId, profile);
  };
  const define = async (service: string) => {
    const { definition } = recordedService(service, { service_credentials: watch.service_credentials });
    const handler = serviceDefinitionHandler({ discovery: await operator(), kubernetes: UNUSED_KUBERNETES });
    const runner = handlerRunner('service-definition', handler);
    const input = { owner: uniqueOwner(), plan: { service, definition } };
    await runner.create(input);
    return { runner, input };
  };

  /** Runs an instance of the example as its container would. `leads` reads the instance's status page. */
  async function instance(t: TestContext) {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-leader-'));
    const { endpoints, caFile, certFile, keyFile } = await userOf('watch');
    mkdirSync(join(folder, 'client'));
    writeFileSync(join(folder, 'endpoints'), endpoints.join());
    copyFileSync(caFile, join(folder, 'ca.pem'));
    copyFileSync(certFile, join(folder, 'client/cert.pem'));
    copyFileSync(keyFile, join(folder, 'client/private_key.pem'));
    const [program = '', ...args] = watch.containers[0]!.args as readonly string[];
    const here = args.map((text) =>
      text
        .replaceAll('/tmp/', `${folder}/`)
        .replaceAll('/etc/credentials/x509/etcd', folder)
        .replace(/^httpd.*$/m, ''),
    );
    const etcdctl = await obtainToolByName('etcdctl');
    const child = spawn(
      program,
      here.map((text) => text.replace('/usr/local/bin/etcdctl', etcdctl)),
      { stdio: ['ignore', 'inherit', 'inherit'] },
    );
    const ended = once(child, 'exit');
    t.after(async () => {
      child.kill();
      await ended;
      rmSync(folder, { recursive: true });
    });
    const page = join(folder, 'leads.html');
    return { leads: () => (existsSync(page) ? readFileSync(page, 'utf8') : ''), end: () => child.kill() };
  }

  test('one instance is the leader, and another takes over when it exits', async (t) => {
    await define('watch');
    const first = await instance(t);
    assert.match(await untilValue(first.leads, (text) => text !== ''), /^\/coordination\/watch\/leader\/\w+/);
    const second = await instance(t);
    await assert.rejects(untilValue(second.leads, (text) => text !== '', 1.5));
    first.end();
    assert.match(
      await untilValue(second.leads, (text) => text !== ''),
      /^\/coordination\/watch\/leader\/\w+/,
    );
  });

  test('a service cannot read other keys, and its data is deleted with it', async () => {
    const { runner, input } = await define('ledger');
    const ledger = await connectToDiscoveryEtcd(await userOf('ledger'), '/coordination/ledger/x');
    await ledger.put('/coordination/ledger/x').value('1');
    for (const key of ['/coordination/watch/x', '/services/', '/nodes/x'])
      await assert.rejects(ledger.get(key).string(), /permission denied/);
    ledger.close();
    await runner.create(input);
    await deleteServiceEtcdUserAndKeys(await operator(), 'ledger');
    await assert.rejects(async () =>
      connectToDiscoveryEtcd(await userOf('ledger'), '/coordination/ledger/x'),
    );
    const root = await discovery.root();
    assert.equal(await root.get('/coordination/ledger/x').string(), null);
    root.close();
  });

  test('a service over its quota is read-only until it frees space, and other services are unaffected', async () => {
    const access = await operator();
    const root = await discovery.root();
    for (const service of ['hoarder', 'modest']) await define(service);
    const open = async (service: string) =>
      connectToDiscoveryEtcd(await userOf(service), `/coordination/${service}/x`);
    const hoarder = await open('hoarder');
    const modest = await open('modest');
    const write = (client: typeof root, key: string) =>
      client
        .put(`/coordination/${key}`)
        .value('x'.repeat(2 ** 20))
        .exec();
    // Overwriting one key stays within the quota, because the history is compacted.
    for (let at = 0; at < 80; at += 1) await write(hoarder, 'hoarder/again');
    assert.deepEqual(await enforceServiceEtcdQuotas(access), {});
    const { dbSizeInUse } = await root.maintenance.status();
    assert.ok(Number(dbSizeInUse) < 120 * 2 ** 20, dbSizeInUse);

    for (let at = 0; at < 64; at += 1) await write(hoarder, `hoarder/${at}`);
    const { hoarder: found, ...others } = await enforceServiceEtcdQuotas(access);
    assert.ok(found);
    assert.deepEqual(others, {});
    await assert.rejects(write(hoarder, 'hoarder/more'), /permission denied/);
    assert.equal((await hoarder.get('/coordination/hoarder/1').string())?.length, 2 ** 20);
    await write(modest, 'modest/one');
    const state = await inActivity(() => discoveryQueries(access)['discovery.look']({}));
    assert.match(routingProblems(state).join(), /"hoarder" stores more than 64 MB in the zone's etcd/);

    // Delete keys as an expiring lease or an operator would. One key less must not restore write access.
    await root.delete().key('/coordination/hoarder/0').exec();
    assert.deepEqual(await enforceServiceEtcdQuotas(access), { hoarder: found });
    await root.delete().prefix('/coordination/hoarder/').exec();
    assert.deepEqual(await enforceServiceEtcdQuotas(access), {});
    await write(hoarder, 'hoarder/again');
    const after = await inActivity(() => discoveryQueries(access)['discovery.look']({}));
    assert.doesNotMatch(routingProblems(after).join(), /hoarder/);
    for (const client of [hoarder, modest, root]) client.close();
  });
});
