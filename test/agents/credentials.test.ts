/** Tests service credentials with real keys, CSRs and TLS. The test supplies the pods and signs the CSRs. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { before, beforeEach, test } from 'node:test';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { newSerial } from '../../activities/pki/authority.ts';
import { signCsr } from '../../activities/pki/sign-request.ts';
import { ServiceCredentials } from '../../agents/credentials/credentials.ts';
import { MachineFiles, type MachineFile } from '../../agents/host/files.ts';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { TEXTFILE_METRICS_DIR } from '../../domain/machines/monitoring.ts';
import {
  NODE_CREDENTIALS_DIR,
  certificateProfilesOfService,
  type Credential,
} from '../../domain/services/spec/credentials.ts';
import { credentialAndSecretMounts } from '../../domain/services/kubernetes/node-mounts.ts';
import type { StandbyService } from '../../domain/services/state/standby.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import {
  DOMAIN,
  machineConfig,
  makeAuthorities,
  makeRoot,
  memoryStore,
  nodeFacts,
  requestsIn,
  signRequests,
  type Authorities,
  type MemoryStore,
} from './machine-fixture.ts';

const { instanceId, privateIp } = nodeFacts();
const host = { instanceId, privateIp, role: 'worker' } as const;
const USER = process.getuid?.() || 65_534;
const YEAR = 365 * 86_400_000;

let authorities: Authorities;
let root: ReturnType<typeof makeRoot>;
let store: MemoryStore;
let pods: Pod[];
let standby: StandbyService[];
let credentials: ServiceCredentials;

before(async () => {
  authorities = await makeAuthorities();
});
beforeEach((context) => {
  root = makeRoot(machineConfig('worker'));
  if ('after' in context) context.after(() => root.remove());
  store = memoryStore();
  pods = [];
  standby = [];
  credentials = createAgent();
});

const createAgent = (files = root.files) =>
  new ServiceCredentials({
    files,
    store,
    domain: DOMAIN,
    host,
    endpoints: ['https://172.16.0.70:2389'],
    pods: { all: () => pods, hasSynced: true },
    standby: { all: () => standby },
  });

const credentialsOf = (more: object = {}): readonly Credential[] =>
  serviceSchema.parse({ service_credentials: [{ name: 'web', ...more }] }).service_credentials;

/** Returns a pod as the API server stores it, and the folder that its container mounts the credentials from. */
function podOf(service: string, wanted: readonly Credential[]): { readonly pod: Pod; readonly seen: string } {
  const containers = [{ name: 'app', image: 'app:1', user: USER, volumes: {} }];
  const { metadata, volumes } = credentialAndSecretMounts(service, { credentials: wanted, containers });
  const pod = podSchema.parse({
    metadata: { namespace: 'default', name: `${service}-g1-1`, uid: 'u', resourceVersion: '1', ...metadata },
    spec: { containers: [{}] },
  });
  return { pod, seen: root.files.at(volumes[0]?.hostPath.path ?? '') };
}

/** Signs the pending CSRs, as the Temporal worker does. */
function sign(service: string, wanted: readonly Credential[], notBefore = new Date()): void {
  const requests = requestsIn(store);
  const signed = certificateProfilesOfService(host, service, wanted).flatMap((profile) => {
    const csrPem = requests.get(profile.id);
    const authority = authorities[profile.authority];
    return csrPem === undefined
      ? []
      : [[profile.id, signCsr({ csrPem, profile, authority, notBefore, serial: newSerial() })]];
  });
  const before = JSON.parse(store.objects.get(store.keys.certificates) ?? '{"certificates":{}}');
  const document = signRequests(new Map(), authorities, 'worker', nodeFacts());
  const certificates = { ...before.certificates, ...Object.fromEntries(signed) };
  const caCertificates = { ...document.authorities, services: authorities.services.certificatePem };
  store.objects.set(
    store.keys.certificates,
    JSON.stringify({ ...document, certificates, authorities: caCertificates }),
  );
}

/** Issues credentials for a new pod and returns the folder that its container mounts. */
async function obtain(service: string, wanted: readonly Credential[]): Promise<string> {
  const { pod, seen } = podOf(service, wanted);
  pods.push(pod);
  await credentials.round();
  sign(service, wanted);
  await credentials.round();
  return seen;
}

const pairOf = (folder: string, side: string) => ({
  ca: readFileSync(join(folder, 'x509/ca.pem')),
  cert: readFileSync(join(folder, `x509/web/${side}/cert.pem`)),
  key: readFileSync(join(folder, `x509/web/${side}/private_key.pem`)),
});

test('the credentials folder appears only when complete, and private keys never leave the machine', async () => {
  const { pod, seen } = podOf('web', credentialsOf());
  pods.push(pod);
  const again = await credentials.round();
  assert.ok((again ?? Infinity) <= Date.now() + 1_000);
  assert.equal(requestsIn(store).size, 2);
  assert.equal(existsSync(seen), false);
  sign('web', credentialsOf());
  assert.equal(await credentials.round(), undefined);
  const late = readFileSync(root.files.at(`${TEXTFILE_METRICS_DIR}/credentials.prom`), 'utf8');
  assert.equal(
    late.match(/^zonewright_certificate_late_timestamp_seconds\{certificate="web\..*"\} [\d.]+$/gm)?.length,
    2,
  );
  for (const side of ['client', 'server']) {
    const { mode, uid } = statSync(join(seen, `x509/web/${side}/private_key.pem`));
    assert.deepEqual([mode & 0o777, uid], [0o600, USER]);
    assert.equal(statSync(join(seen, `x509/web/${side}/cert.pem`)).mode & 0o777, 0o644);
  }
  assert.notDeepEqual(pairOf(seen, 'client').key, pairOf(seen, 'server').key);
  assert.doesNotMatch([...store.objects.values()].join(), /PRIVATE KEY/);
});

test('a unit with an unknown user does not block the credentials of other services', async () => {
  const template = '/etc/systemd/system/web@.service';
  root.files.write({ path: template, text: '[Service]\nUser=nobody-here\n' });
  const { pod } = podOf('web', credentialsOf());
  const annotation = JSON.stringify({ service: 'web', credentials: credentialsOf(), users: [0] });
  const annotations = { 'zonewright.dev/credentials': annotation };
  pods.push({ ...pod, metadata: { ...pod.metadata, annotations } });
  await credentials.round();
  sign('web', credentialsOf());
  assert.ok(existsSync(await obtain('api', credentialsOf())));
});

test('services authenticate each other, and renewal needs no restart and drops no connection', async (t) => {
  const web = await obtain('web', credentialsOf());
  const api = await obtain('api', credentialsOf());
  const server = createServer({ ...pairOf(web, 'server'), requestCert: true, rejectUnauthorized: true });
  const callers: string[] = [];
  server.on('secureConnection', (socket) => {
    callers.push(String(socket.getPeerCertificate().subject.CN));
    socket.pipe(socket);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const call = async (servername: string): Promise<TLSSocket> => {
    const { port } = server.address() as AddressInfo;
    const socket = connect({ ...pairOf(api, 'client'), port, host: '127.0.0.1', servername });
    t.after(() => socket.destroy());
    await once(socket, 'secureConnect');
    return socket;
  };
  const echo = async (socket: TLSSocket): Promise<string> => {
    socket.write('still there');
    return String((await once(socket, 'data'))[0]);
  };
  const first = await call('web.zone.local');
  assert.equal(await echo(first), 'still there');
  assert.deepEqual(callers, [`api@${instanceId}`]);
  for (const name of [instanceId, `${instanceId}.worker.zone.local`, 'localhost']) await call(name);
  await assert.rejects(call('api.zone.local'), /Hostname\/IP does not match/);

  const key = pairOf(web, 'server').key;
  const [, profile] = certificateProfilesOfService(host, 'web', credentialsOf());
  const path = root.files.at(`${profile?.path}.crt`);
  sign('web', credentialsOf(), new Date(Date.now() - 0.7 * YEAR));
  const aged = JSON.parse(store.objects.get(store.keys.certificates) ?? '').certificates[profile?.id ?? ''];
  writeFileSync(path, aged);
  await credentials.round();
  assert.equal(
    String(pairOf(web, 'server').cert),
    aged,
    'the old certificate stays until the new one is signed',
  );
  sign('web', credentialsOf());
  assert.equal(await credentials.round(), undefined);
  const renewed = pairOf(web, 'server');
  assert.notEqual(String(renewed.cert), aged);
  assert.deepEqual(renewed.key, key);
  server.setSecureContext(renewed);
  assert.equal(await echo(first), 'still there');
  assert.equal(await echo(await call('web.zone.local')), 'still there');
});

/** Simulates a crash of the agent after `left` more writes. */
class CrashingFiles extends MachineFiles {
  left = 0;

  override write(file: MachineFile): boolean {
    if (this.left-- === 0) throw new Error('killed');
    return super.write(file);
  }
}

test('the agent resumes after a crash at any write, and containers never see partial credentials', async () => {
  const wanted = credentialsOf({ enable_client: false });
  const isComplete = (seen: string): boolean => {
    const { cert, key } = pairOf(seen, 'server');
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  };
  let lives = 0;
  for (let isKilled = true; isKilled; lives++) {
    root.remove();
    root = makeRoot(machineConfig('worker'));
    store = memoryStore();
    const { pod, seen } = podOf('web', wanted);
    pods = [pod];
    const files = new CrashingFiles(root.root);
    files.left = lives;
    const runAgent = async (agent: ServiceCredentials) => {
      await agent.round();
      sign('web', wanted);
      await agent.round();
    };
    isKilled = await runAgent(createAgent(files)).then(
      () => false,
      (error: Error) => error.message === 'killed' || assert.fail(error),
    );
    assert.ok(!existsSync(seen) || isComplete(seen), `killed before write ${lives + 1}`);
    await runAgent(createAgent());
    assert.ok(isComplete(seen), `started again after write ${lives}`);
  }
  assert.ok(lives > 5, `${lives} lives`);
});

test('unsigned CSRs are resubmitted with exponential backoff', async () => {
  pods.push(podOf('web', credentialsOf({ enable_client: false })).pod);
  const puts: number[] = [];
  store = memoryStore(() => puts.push(now));
  credentials = createAgent();
  let now = Date.now();
  const startedAt = now;
  for (; now < startedAt + 5 * MINUTE; now += 1_000) await credentials.round(now);
  assert.deepEqual(
    puts.map((at) => (at - startedAt) / 1_000),
    [0, 10, 30, 70, 150],
  );
});

test('a removed service’s keys are deleted after the rollback window, and an invalid annotation is ignored', async () => {
  const seen = await obtain('web', credentialsOf());
  const now = Date.now();
  const { pod } = podOf('web', credentialsOf());
  const annotations = { 'zonewright.dev/credentials': '{"service":"../x","credentials":[],"users":[0]}' };
  pods = [{ ...pod, metadata: { ...pod.metadata, annotations } }];
  await credentials.round(now);
  // The keys must outlast the longest soak and the wait for approval that follows it.
  await credentials.round(now + 47 * HOUR);
  assert.ok(existsSync(seen), 'the keys are kept for a rollback');
  await credentials.round(now + 49 * HOUR);
  assert.deepEqual(root.files.list(`${NODE_CREDENTIALS_DIR}/web`), []);
  assert.equal(requestsIn(store).size, 2);
});

test('a standby node keeps certificates ready, and a pod that arrives days later needs no zone store', async () => {
  standby = [{ service: 'web', secrets: [], credentials: [credentialsOf()] }];
  const now = Date.now();
  await credentials.round(now);
  sign('web', credentialsOf());
  await credentials.round(now);
  await credentials.round(now + 72 * HOUR);
  const { pod, seen } = podOf('web', credentialsOf());
  assert.equal(existsSync(seen), false);
  store.objects.clear();
  pods.push(pod);
  assert.equal(await credentials.round(now + 72 * HOUR), undefined);
  assert.match(pairOf(seen, 'server').cert.toString(), /BEGIN CERTIFICATE/);
});
