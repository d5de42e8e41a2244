/** Tests service secrets with real keys, sealing and files. The test supplies the pods and the responses. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { encryptForMachine } from '../../activities/pki/seal-for-machine.ts';
import { ServiceSecrets } from '../../agents/credentials/secrets.ts';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { HOUR } from '../../domain/durations.ts';
import { credentialAndSecretMounts } from '../../domain/services/kubernetes/node-mounts.ts';
import {
  NODE_SECRETS_DIR,
  requestIdForServiceSecrets,
  type SecretValues,
} from '../../domain/services/spec/secrets.ts';
import type { StandbyService } from '../../domain/services/state/standby.ts';
import { machineConfig, makeRoot, memoryStore, requestsIn, type MemoryStore } from './machine-fixture.ts';

const USER = process.getuid?.() || 65_534;
const OLD = '0123456789ab';
const NEW = 'ba9876543210';

let root: ReturnType<typeof makeRoot>;
let store: MemoryStore;
let pods: Pod[];
let secrets: ServiceSecrets;

beforeEach((context) => {
  root = makeRoot(machineConfig('worker'));
  if ('after' in context) context.after(() => root.remove());
  store = memoryStore();
  pods = [];
  secrets = createAgent();
});
const createAgent = (standby = { all: (): StandbyService[] => [] }) =>
  new ServiceSecrets({ files: root.files, store, standby, pods: { all: () => pods, hasSynced: true } });

/** Adds a pod that uses a secret, and returns the path of the file that its container mounts. */
function addPod(version: string, service = 'web', mode = '0400'): string {
  const containers = [{ name: 'app', image: 'app:1', user: USER, volumes: {} }];
  const shape = { containers, secrets: [{ name: 'token', version, mode }] };
  const { metadata, volumes } = credentialAndSecretMounts(service, shape);
  const about = {
    namespace: 'default',
    name: `${service}-g1-${pods.length}`,
    uid: 'u',
    resourceVersion: '1',
  };
  pods.push(podSchema.parse({ metadata: { ...about, ...metadata }, spec: { containers: [{}] } }));
  return join(root.files.at(volumes[0]?.hostPath.path ?? ''), 'token');
}

/** Responds to the pending request with a sealed secret, as the Temporal worker does. */
function respond(version: string, service = 'web', value = `value ${version}`): void {
  const id = requestIdForServiceSecrets(service);
  const csr = requestsIn(store).get(id) ?? assert.fail(`no request for ${id}`);
  const values: SecretValues = [{ name: 'token', version, value }];
  store.objects.set(
    store.keys.secrets(service),
    JSON.stringify(encryptForMachine(csr, id, JSON.stringify(values))),
  );
}

test('a secret appears once it is delivered, owned by the container’s user', async () => {
  const secretPath = addPod(OLD, 'web', '0440');
  const again = await secrets.round();
  assert.ok((again ?? Infinity) <= Date.now() + 1_000);
  assert.equal(existsSync(join(secretPath, '..')), false, 'the kubelet cannot start the container yet');
  respond(OLD);
  assert.equal(await secrets.round(), undefined);
  assert.equal(readFileSync(secretPath, 'utf8'), `value ${OLD}`);
  const { mode, uid } = statSync(secretPath);
  assert.deepEqual([mode & 0o777, uid], [0o440, USER]);
  assert.doesNotMatch([...store.objects.values()].join(), /value|PRIVATE KEY/);
});

test('a new version of a secret is requested, and both versions exist while both pods run', async () => {
  const old = addPod(OLD);
  await secrets.round();
  respond(OLD);
  await secrets.round();
  const next = addPod(NEW);
  store.objects.delete(store.keys.request(requestIdForServiceSecrets('web')));
  await secrets.round();
  assert.equal(existsSync(next), false);
  respond(NEW);
  await secrets.round();
  assert.deepEqual([readFileSync(old, 'utf8'), readFileSync(next, 'utf8')], [`value ${OLD}`, `value ${NEW}`]);
});

test('after a reboot, secrets are restored from the sealed response without a new request', async () => {
  const secretPath = addPod(OLD);
  await secrets.round();
  respond(OLD);
  await secrets.round();
  root.files.remove(NODE_SECRETS_DIR);
  store.objects.delete(store.keys.request(requestIdForServiceSecrets('web')));
  secrets = createAgent();
  assert.equal(await secrets.round(), undefined);
  assert.equal(readFileSync(secretPath, 'utf8'), `value ${OLD}`);
  assert.equal(requestsIn(store).size, 0);
});

test('a secret that was sealed for another service does not open and is requested again', async () => {
  const secretPath = addPod(OLD);
  addPod(OLD, 'api');
  await secrets.round();
  respond(OLD, 'api');
  store.objects.set(store.keys.secrets('web'), store.objects.get(store.keys.secrets('api')) ?? '');
  assert.ok(await secrets.round());
  assert.equal(existsSync(secretPath), false);
  respond(OLD);
  assert.equal(await secrets.round(), undefined);
  assert.ok(existsSync(secretPath));
});

test('a removed service’s secrets are deleted after the rollback window', async () => {
  const secretPath = addPod(OLD);
  await secrets.round();
  respond(OLD);
  const now = Date.now();
  await secrets.round(now);
  pods = [];
  await secrets.round(now);
  await secrets.round(now + 47 * HOUR);
  assert.ok(existsSync(secretPath), 'the secrets are kept for a rollback');
  await secrets.round(now + 49 * HOUR);
  assert.deepEqual(root.files.list(`${NODE_SECRETS_DIR}/web`), []);
});

test('a standby node requests each new version of a secret in advance', async () => {
  let listed: StandbyService[] = [];
  secrets = createAgent({ all: () => listed });
  for (const version of [OLD, NEW]) {
    listed = [{ service: 'web', secrets: [{ name: 'token', version }], credentials: [] }];
    await secrets.round();
    respond(version);
    store.objects.delete(store.keys.request(requestIdForServiceSecrets('web')));
    assert.equal(await secrets.round(), undefined);
  }
  const secretPath = addPod(NEW);
  await secrets.round();
  assert.deepEqual([readFileSync(secretPath, 'utf8'), requestsIn(store).size], [`value ${NEW}`, 0]);
});
