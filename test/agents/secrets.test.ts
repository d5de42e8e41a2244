/** Secrets of services on a machine: a real key, real seals and files; pods are told, the signer is beside. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { sealForMachine } from '../../activities/pki/seal-for-machine.ts';
import { ServiceSecrets } from '../../agents/credentials/secrets.ts';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { HOUR } from '../../domain/durations.ts';
import { nodeMounts } from '../../domain/services/kubernetes/node-mounts.ts';
import { SECRETS, secretsRequestId, type SecretValues } from '../../domain/services/spec/secrets.ts';
import { machineConfig, makeRoot, memoryStore, requestsIn, type MemoryStore } from './machine-fixture.ts';

const USER = process.getuid?.() || 65_534;
const [OLD, NEW] = ['0123456789ab', 'ba9876543210'];

let root: ReturnType<typeof makeRoot>;
let store: MemoryStore;
let pods: Pod[];
let secrets: ServiceSecrets;

beforeEach((context) => {
  root = makeRoot(machineConfig('worker'));
  if ('after' in context) context.after(() => root.remove());
  store = memoryStore();
  pods = [];
  secrets = started();
});
const started = () =>
  new ServiceSecrets({ files: root.files, store, pods: { all: () => pods, hasSynced: true } });

/** A pod that names a secret; returns where its container sees it. */
function run(version: string, service = 'web', mode = '0400'): string {
  const containers = [{ name: 'app', image: 'app:1', user: USER, volumes: {} }];
  const shape = { containers, secrets: [{ name: 'token', version, mode }] };
  const { metadata, volumes } = nodeMounts(service, shape);
  const about = {
    namespace: 'default',
    name: `${service}-g1-${pods.length}`,
    uid: 'u',
    resourceVersion: '1',
  };
  pods.push(podSchema.parse({ metadata: { ...about, ...metadata }, spec: { containers: [{}] } }));
  return join(root.files.at(volumes[0]?.hostPath.path ?? ''), 'token');
}

/** Answers what lies there, as the worker does. */
function answer(version: string, service = 'web', value = `value ${version}`): void {
  const id = secretsRequestId(service);
  const csr = requestsIn(store).get(id) ?? assert.fail(`nobody asked for ${id}`);
  const values: SecretValues = [{ name: 'token', version, value }];
  store.objects.set(
    store.keys.secrets(service),
    JSON.stringify(sealForMachine(csr, id, JSON.stringify(values))),
  );
}

test('a container sees its secret once it is there, as its own and nobody else’s', async () => {
  const seen = run(OLD, 'web', '0440');
  const again = await secrets.round();
  assert.ok((again ?? Infinity) <= Date.now() + 1_000);
  assert.equal(existsSync(join(seen, '..')), false, 'until then the kubelet starts nobody');
  answer(OLD);
  assert.equal(await secrets.round(), undefined);
  assert.equal(readFileSync(seen, 'utf8'), `value ${OLD}`);
  const { mode, uid } = statSync(seen);
  assert.deepEqual([mode & 0o777, uid], [0o440, USER]);
  assert.doesNotMatch([...store.objects.values()].join(), /value|PRIVATE KEY/);
});

test('an answer with another value is none: it is asked for again, and both are there while both run', async () => {
  const old = run(OLD);
  await secrets.round();
  answer(OLD);
  await secrets.round();
  const next = run(NEW);
  store.objects.delete(store.keys.request(secretsRequestId('web')));
  await secrets.round();
  assert.equal(existsSync(next), false);
  answer(NEW);
  await secrets.round();
  assert.deepEqual([readFileSync(old, 'utf8'), readFileSync(next, 'utf8')], [`value ${OLD}`, `value ${NEW}`]);
});

test('after a boot, which forgets them, what lies there is opened again and nobody is asked', async () => {
  const seen = run(OLD);
  await secrets.round();
  answer(OLD);
  await secrets.round();
  root.files.remove(SECRETS);
  store.objects.delete(store.keys.request(secretsRequestId('web')));
  secrets = started();
  assert.equal(await secrets.round(), undefined);
  assert.equal(readFileSync(seen, 'utf8'), `value ${OLD}`);
  assert.equal(requestsIn(store).size, 0);
});

test('what was sealed for another service or machine does not open, and is asked for anew', async () => {
  const seen = run(OLD);
  run(OLD, 'api');
  await secrets.round();
  answer(OLD, 'api');
  store.objects.set(store.keys.secrets('web'), store.objects.get(store.keys.secrets('api')) ?? '');
  assert.ok(await secrets.round());
  assert.equal(existsSync(seen), false);
  answer(OLD);
  assert.equal(await secrets.round(), undefined);
  assert.ok(existsSync(seen));
});

test('secrets of a service that left the node go', async () => {
  const seen = run(OLD);
  await secrets.round();
  answer(OLD);
  const now = Date.now();
  await secrets.round(now);
  pods = [];
  await secrets.round(now);
  await secrets.round(now + 47 * HOUR);
  assert.ok(existsSync(seen), 'an instance that comes back finds what it had');
  await secrets.round(now + 49 * HOUR);
  assert.deepEqual(root.files.list(`${SECRETS}/web`), []);
});
