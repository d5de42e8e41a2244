/**
 * Records the documents that only optional features store. Each feature runs on its own copy of the sample zone's store,
 * and the objects that it adds or changes become the samples `features/<feature>/`.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { MockActivityEnvironment } from '@temporalio/testing';
import { parse as parseYaml } from 'yaml';
import { describeBackup, s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { replicaMutations } from '../../activities/etcd/replica-mutations.ts';
import { borrowedBackupMutations } from '../../activities/objects/borrowed-backup-mutations.ts';
import { accessMutations } from '../../activities/pki/access-mutations.ts';
import { machineStoreKeys } from '../../activities/pki/machine-document.ts';
import { rotationMutations } from '../../activities/pki/rotation-mutations.ts';
import { deliverSecrets } from '../../activities/pki/service-secrets.ts';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { createSigningRequest, generateKey, publicKeyPemOf } from '../../agents/host/key-pairs.ts';
import { JoinReport } from '../../agents/join/report.ts';
import { uploadResourceSecrets, uploadSealed } from '../../planning/secrets/resource-secrets.ts';
import { newClaim, sealHeaders } from '../../connections/proofs.ts';
import { accessRequestSignedText, IDENTITY_PROOF_HEADER } from '../../domain/access.ts';
import { claimSignedText, startSubject } from '../../domain/approvals/proof.ts';
import { replicaKeys } from '../../domain/backups/replica.ts';
import { updateRetentionRecord } from '../../connections/backups/catalogue.ts';
import { withRetentionRules } from '../../domain/etcd/retention-record.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { storedKeyOf, ROTATION_TARGETS, type RotationPhase } from '../../domain/pki/rotation-names.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { cronCadence, scheduleKey, storedScheduleSchema } from '../../domain/schedules.ts';
import { clientSecrets } from '../../domain/services/spec/oauth2.ts';
import { requestIdForServiceSecrets } from '../../domain/services/spec/secrets.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { certificateAuthorityStepId } from '../../domain/zone/steps/access-steps.ts';
import { certificatesStep } from '../../domain/zone/steps/machine-steps.ts';
import { TestProvider } from '../activities/openid-provider.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { GENESIS, HOSTS } from '../domain/genesis-fixtures.ts';
import { CALLER_ARN, memoryCloud, type MemoryCloud } from './memory-cloud.ts';
import { noteServices, type Recording } from './recording.ts';
import { application, asYaml, autoscaler } from '../services/manifest-fixtures.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { initialZoneLayout, planMachineInSlot } from '../../domain/zone/layout/layout.ts';
import { ISSUER_KEYS_STEP } from '../../domain/zone/steps/outside-steps.ts';
import { ISSUER_KEYS_KEY } from '../../domain/aws/token-issuer.ts';
import { publishIssuerKeys } from '../../activities/pki/issuer-keys-handler.ts';
import {
  attachedClusterKey,
  attachedClusterSchema,
  attachmentSchema,
} from '../../domain/attached-cluster.ts';
import { snapshotKeyOf } from '../../connections/backups/snapshot-keys.ts';
import { encryptStream } from '../../connections/backups/age.ts';
import { writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { routerReportKey, routingDefinitionKey } from '../../domain/discovery/keys.ts';
import { routerReportSchema } from '../../domain/discovery/values.ts';
import { initialLockState, type LockRequest, nextLockState, withScaleUps } from '../../domain/lock/leases.ts';
import { urgencyOf } from '../../domain/lock/urgency.ts';
import { MACHINE_ROLES } from '../../domain/pki/facts.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { bundleReceiptKey } from '../../connections/state/bundle-receipts.ts';
import { servicesRecordMutations } from '../../activities/service/record-mutations.ts';
import { read as readApplication } from '../services/read-manifests.ts';
import { beginSelfTest, installControlPlane } from './record-control-plane.ts';
import { restoreOnBlankMachine, stopNodeRoll, undoClusterRestore } from './record-existing-cluster.ts';
import { S3ServiceException } from '@aws-sdk/client-s3';
import { etcdBackupHandler } from '../../activities/etcd/backup-handlers.ts';
import { lockScopeOf, WORKER_JOIN_SCOPE } from '../../domain/lock/scope.ts';
import { mapImagesOfServices } from '../../domain/recovery/service-images.ts';

const { signal } = new AbortController();

/** A feature that writes to another bucket returns it. */
const FEATURES: Record<string, (recording: Recording) => Promise<MemoryCloud | void>> = {
  replica: copyToReplica,
  'borrowed-backup': borrowBackup,
  identity: identifyUser,
  secrets: deliverSecretsOfService,
  'rotation-trust': (recording) => rotate(recording, ['trust']),
  'rotation-use': (recording) => rotate(recording, ['trust', 'use']),
  'rotation-drop': (recording) => rotate(recording, ['trust', 'use', 'drop']),
  calendar: scheduleByCalendar,
  manifests: applyManifests,
  pools: planPools,
  'token-issuer': publishKeys,
  attached: attachCluster,
  'zone-settings': (recording) => planZoneSettings(recording, 'zone-settings.yaml'),
  'existing-vpc': (recording) => planZoneSettings(recording, 'existing-vpc.yaml'),
  'service-settings': applyServiceSettings,
  'manifests-roll': beginRollOfManifests,
  'urgent-lease': grantUrgentLease,
  'application-bundle': uploadApplication,
  'application-trial': (recording) => releaseApplication(recording, 1),
  'application-committed': (recording) => releaseApplication(recording, Infinity),
  'without-nat': (recording) => planZoneSettings(recording, 'without-nat.yaml'),
  'mapped-registry': mapRegistryOfApplication,
  'shared-lease': grantSharedLease,
  'scale-up-lease': shareLeaseWithScaleUp,
  'locked-rollback': rollBackLockedBackup,
  'control-plane': installControlPlane,
  'self-test': beginSelfTest,
  'cluster-restore': undoClusterRestore,
  'blank-machine': restoreOnBlankMachine,
  'node-roll': stopNodeRoll,
  'passing-repair': letRepairPass,
  genesis: async ({ cloud }) => {
    const { manifest = assert.fail() } = activeZone({ hosts: HOSTS }, { genesis: GENESIS });
    cloud.put(manifestKey(manifest.zone), JSON.stringify(manifest));
  },
};

export async function recordFeatureSamples(base: Recording): Promise<void> {
  for (const [feature, record] of Object.entries(FEATURES)) {
    const cloud = memoryCloud(base.cloud);
    const write: Recording['write'] = (path, content) => base.write(`features/${feature}/${path}`, content);
    const activity = new MockActivityEnvironment({ scheduledTimestampMs: Date.now() });
    const other: MemoryCloud | undefined = await activity.run(record, { ...base, cloud, write });
    for (const [key, object] of (other ?? cloud).objects)
      if (object !== base.cloud.objects.get(key)) await write(key, object.text);
  }
}

const SNAPSHOT = 'a placeholder for the bytes of a snapshot\n';

async function backupOf({ cloud, bucket, manifest: { zone }, run }: Recording) {
  const { plan } = run('EtcdBackupRestore').inputOf<{ plan: PlanOf<'etcd-backup'> }>('etcd-backup.create');
  const found = await describeBackup(cloud.clients.s3, { bucket, zone, backup: plan.claim.backup }, signal);
  return { ...found, snapshot: found.snapshot ?? assert.fail() };
}

async function copyToReplica(recording: Recording): Promise<MemoryCloud> {
  const { cloud, bucket, manifest } = recording;
  const { backup, folder, snapshot } = await backupOf(recording);
  // The copy is verified, so the backup's records get the checksum of the placeholder.
  for (const [key, { text, metadata }] of Array.from(cloud.objects))
    cloud.put(key, text.replaceAll(snapshot.sha256, sha256Hex(SNAPSHOT)), metadata);
  cloud.put(snapshot.key, SNAPSHOT);
  const other = memoryCloud();
  other.put(replicaKeys(folder).snapshot, SNAPSHOT);
  const replica = { ...other.clients, bucket: 'replica', region: 'eu-west-1', kmsKey: 'alias/replica' };
  await replicaMutations(cloud.clients, { bucket, replica })['backup.replicate']({
    zone: manifest.zone,
    backup,
  });
  return other;
}

async function borrowBackup(recording: Recording): Promise<void> {
  const { cloud, bucket } = recording;
  const source = { ...(await backupOf(recording)), isOtherZone: true };
  cloud.put(source.snapshot.key, SNAPSHOT);
  await borrowedBackupMutations(cloud.clients)['objects.copyBackup']({
    bucket,
    zone: 'zone04',
    id: 'run',
    source,
  });
  cloud.objects.delete(source.snapshot.key);
}

/** Leaves an access record and a spent proof. */
async function identifyUser({ cloud, bucket, manifest: { zone } }: Recording): Promise<void> {
  const people = { alice: { aws: CALLER_ARN, may: 'view' } } as const;
  const activities = accessMutations(cloud.clients, { bucket, environment: 'dev', people });
  const { publicKey = '' } = await activities['actor.describe']({ aws: CALLER_ARN });
  const sign = (text: string) =>
    sealHeaders(publicKey, {
      authorization: `SignedHeaders=${IDENTITY_PROOF_HEADER}`,
      [IDENTITY_PROOF_HEADER]: sha256Hex(text),
    });
  const request = { zone, publicKey: publicKeyPemOf(await generateKey()) };
  await activities['access.grant']({ ...request, proof: sign(accessRequestSignedText(request)) });
  const subject = startSubject({ workflowId: `join-${zone}`, type: 'NodeJoin' }, {});
  const claim = newClaim('dev', subject);
  const proof = { claim, sealed: sign(claimSignedText(claim)) };
  await activities['actor.verify']({ proof, subject, message: 'start' });
}

const machinePlan = ({ manifest }: Recording, machine: string) =>
  machineCertificates.plan.parse(manifest.made.find(({ step }) => step === certificatesStep(machine))?.plan);

/** Leaves an OAuth client, a machine's secrets with the key that opens them, and the Secrets of initial resources. */
async function deliverSecretsOfService(recording: Recording): Promise<void> {
  const {
    cloud,
    bucket,
    manifest: { zone },
    write,
  } = recording;
  const plan = machinePlan(recording, 'worker-0');
  const key = await generateKey();
  const purpose = requestIdForServiceSecrets('web');
  await write('machine-key.pem', key);
  cloud.put(machineStoreKeys(plan).request(purpose), createSigningRequest(key, purpose));
  const features = { registration: { enabled: true }, registrationManagement: { enabled: true } };
  const provider = await TestProvider.start({ features });
  try {
    const client = { name: 'shop', redirect_uris: ['https://shop.example.com/'], version: 'a1b2c3d4e5f6' };
    const clients = { zone, service: 'web', provider, declared: [client] };
    await deliverSecrets(
      cloud.clients,
      plan,
      [{ id: 'web', secrets: clientSecrets(client), clients }],
      signal,
    );
  } finally {
    await provider.stop();
  }
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'db' }, stringData: { a: 'b' } };
  await uploadResourceSecrets(cloud.clients, bucket, zone, [
    { digest: sha256Hex('db'), secrets: JSON.stringify([secret]) },
  ]);
}

/** Rotates one CA and the keys of a director, up to the last of these phases. */
async function rotate(recording: Recording, phases: readonly RotationPhase[]): Promise<void> {
  const { cloud, bucket, manifest } = recording;
  const { zone, operation = '', updatedAt: at } = manifest;
  const targets = ROTATION_TARGETS.filter(
    (target) =>
      /^(kubernetes|service-account|secrets)/.test(target) &&
      manifest.made.some(({ step }) => step === certificateAuthorityStepId(storedKeyOf(target)!)),
  );
  const activities = rotationMutations(cloud.clients, { bucket, pollMs: 0 });
  const note = manifestMutations(cloud.clients, { dns: undefined as never })['manifest.rotation'];
  const keys = machineStoreKeys(machinePlan(recording, 'director-0'));
  const store = { keys, put: async (key: string, text: string) => cloud.put(key, text) };
  for (const [index, phase] of phases.entries()) {
    const finished = Object.fromEntries(phases.slice(0, index).map((one) => [one, at]));
    const rotation = { id: 'rotate', targets, startedAt: at, phase, finished };
    const change = { bucket, key: manifestKey(zone), operation, at, rotation };
    const step = `rotate/${phase}`;
    await note({ ...change, fingerprints: {} });
    await note({ ...change, fingerprints: await activities['pki.advance']({ zone, step }) });
    await assert.rejects(activities['pki.deliver']({ zone, step, machines: ['director-0'] }), /waiting/);
    const report = new JoinReport('boot');
    await report.openTo(store as never, {
      release: ZONEWRIGHT_VERSION,
      agents: ['join'],
      rotationStep: step,
    });
    await report.enter('ready');
  }
}

async function scheduleByCalendar({ cloud, bucket, manifest: { zone } }: Recording): Promise<void> {
  const key = scheduleKey(`backup-${zone}`);
  const hourly = JSON.parse(cloud.objects.get(key)?.text ?? '') as object;
  const nightly = storedScheduleSchema.parse({ ...hourly, ...cronCadence('30 2 * * *', 'Europe/Berlin') });
  cloud.put(key, JSON.stringify(nightly));
  await updateRetentionRecord(s3BackupStore(cloud.clients.s3, bucket, signal), zone, (record) =>
    withRetentionRules(record, { monthly: 12 }),
  );
}

async function applyManifests(recording: Recording): Promise<void> {
  const { cloud, bucket, write } = recording;
  const objects = [...application('shop'), autoscaler('shop', 2)];
  const texts = new Map();
  await write('shop.yml', asYaml(objects));
  await noteServices(recording, await readApplication(objects, { texts }));
  for (const [digest, text] of texts) await uploadSealed(cloud.clients, bucket, bundleKey(digest), text);
}

/** Leaves an application's sealed manifests, and their receipt for the zone. */
async function uploadApplication({ cloud, bucket, manifest, write }: Recording): Promise<void> {
  const objects = application('shop');
  const texts = new Map();
  await write('shop.yml', asYaml(objects));
  await readApplication(objects, { texts });
  for (const [digest, text] of texts) {
    await uploadSealed(cloud.clients, bucket, bundleKey(digest), text);
    cloud.put(bundleReceiptKey(manifest.zone, text), '{}');
  }
}

/** Repeats the first writes of a recorded release to the record of services. */
async function releaseApplication(
  { cloud, bucket, manifest, run }: Recording,
  writes: number,
): Promise<void> {
  for (const input of run('ApplyServices', 'application').inputsOf<object>('services.note').slice(0, writes))
    await servicesRecordMutations(cloud.clients)['services.note']({ ...input, bucket, zone: manifest.zone });
}

/** The record of an application that a recovery has started with `--map-registry`. */
async function mapRegistryOfApplication(recording: Recording): Promise<void> {
  const {
    cloud,
    bucket,
    manifest: { zone, updatedAt: at },
  } = recording;
  await releaseApplication(recording, Infinity);
  const { store } = JSON.parse(cloud.objects.get(`zones/${zone}/services.json`).text).services;
  const { store: spec } = mapImagesOfServices({ store: store.spec }, [
    'old.example.com=new.example.com/copies',
  ]);
  await servicesRecordMutations(cloud.clients)['services.note']({
    bucket,
    zone,
    at,
    services: { store: { ...store, spec } },
  });
}

async function planPools({ cloud, write }: Recording): Promise<void> {
  const egress = [{ cidr: '10.20.0.0/16', port: 5432 }];
  const taints = [{ key: 'dedicated', value: 'batch', effect: 'NoSchedule' }];
  const pool = { instanceType: 't3.large', count: 1 };
  const { manifest } = activeZone({
    network: { egress, securityGroups: { database: { egress } } },
    kubernetes: { ...zoneSpec().kubernetes, kubelet: { maxPods: 60 } },
    awsRoles: true,
    workers: [{ ...pool, taints, securityGroups: ['database'], spot: true, maxSurge: 2 }, pool],
  });
  const { zone, spec, facts } = manifest;
  cloud.put(manifestKey(zone), JSON.stringify(manifest));
  await write(
    'machine/worker.json',
    machineConfig(initialZoneLayout(spec, facts), planMachineInSlot(spec, 'worker', 0)),
  );
}

async function publishKeys({ cloud, bucket, manifest }: Recording): Promise<void> {
  const { zone, made } = manifest;
  const entry = activeZone({ awsRoles: true }).manifest.made.find(({ step }) => step === ISSUER_KEYS_STEP);
  cloud.put(manifestKey(zone), JSON.stringify({ ...manifest, made: [...made, entry] }));
  cloud.put(ISSUER_KEYS_KEY, '{"keys":[]}');
  await publishIssuerKeys(cloud.clients.s3, { bucket, zone }, signal);
  cloud.objects.delete(manifestKey(zone));
}

/** Leaves the cluster's record, its file on the worker's machine, and an encrypted snapshot with its key. */
async function attachCluster(recording: Recording): Promise<void> {
  const { cloud, manifest, write } = recording;
  const cluster = attachedClusterSchema.parse({
    format: 1,
    name: 'prod',
    environment: 'backups',
    state: 'attached',
    attachedAt: manifest.updatedAt,
    actor: 'alice',
    host: 'control-plane-1',
    uid: '5f0c7a52-1d0e-4b7b-9a53-0e6d1c2b3a49',
    etcd: { clusterId: '1', version: '3.5.21' },
    kubernetesVersion: '1.34.3',
    snapshotsEncrypted: true,
    encryptedSince: manifest.updatedAt,
    secretsEncrypted: false,
  });
  cloud.put(attachedClusterKey('prod'), JSON.stringify(cluster));
  const attachment = attachmentSchema.parse({
    format: 1,
    etcd: { endpoints: ['https://127.0.0.1:2379'], caFile: '/ca', certFile: '/cert', keyFile: '/key' },
    kubeconfig: { file: '/etc/kubernetes/admin.conf', context: 'admin' },
    encryptionConfig: '/etc/kubernetes/encryption.yaml',
    snapshotKeyFile: '/etc/backup.key',
    scratchFolder: '/var/tmp/prod',
  });
  await write('attachment.json', attachment);
  const secret = randomBytes(32);
  const key = snapshotKeyOf(secret);
  await write('backup.key', secret.toString('base64'));
  await write('snapshot.db', await buffer(encryptStream(Readable.from([Buffer.from(SNAPSHOT)]), key)));
}

/** A zone file with the optional keys that the other samples leave out. */
async function planZoneSettings({ cloud, write }: Recording, file: string): Promise<void> {
  const settings = parseYaml(readFileSync(join(import.meta.dirname, file), 'utf8'));
  const { manifest } = activeZone(settings);
  const { zone, spec, facts } = manifest;
  cloud.put(manifestKey(zone), JSON.stringify(manifest));
  const layout = initialZoneLayout(spec, facts);
  for (const role of MACHINE_ROLES)
    await write(`machine/${role}.json`, machineConfig(layout, planMachineInSlot(spec, role, 0)));
}

/** A service with the optional keys that the other samples leave out, and what its routers store during a roll. */
async function applyServiceSettings(recording: Recording): Promise<void> {
  const file = join(import.meta.dirname, 'service-settings.yml');
  await recording.write('services.yml', readFileSync(file, 'utf8'));
  const [{ service, definition }] = await noteServices(recording, await readServices(file));
  const count = { requests: 100, failed: 1 };
  const ofRoute = { ...count, rejected: 2 };
  await recording.write('discovery.json', {
    [routingDefinitionKey(service)]: definition,
    [routerReportKey('i-2')]: routerReportSchema.parse({
      revision: 8,
      drained: 7,
      at: recording.manifest.updatedAt,
      error: 'port 7000 is in use',
      taken: [7000],
      draining: { [service]: [1] },
      counts: { roll: { earlier: count, old: count, next: count } },
      routeCounts: {
        roll: { began: 1, groups: { orders: { earlier: ofRoute, lately: ofRoute, since: ofRoute } } },
      },
      unreached: { [service]: { 2: { failure: 'Connection refused', isRefused: true, wasReached: true } } },
      failing: ['HAProxy is not responding'],
      hasIngressController: true,
      reconnect: true,
    }),
  });
}

/** The record during a roll from manifests, which names the manifests of both versions. */
async function beginRollOfManifests(recording: Recording): Promise<void> {
  const { cloud, bucket } = recording;
  const texts = new Map();
  const former = await readApplication(application('shop'), { texts });
  const next = await readApplication(application('shop', { colour: 'green' }), { texts });
  await noteServices(recording, next, { formerBundle: former.shop.from.bundle });
  for (const [digest, text] of texts) await uploadSealed(cloud.clients, bucket, bundleKey(digest), text);
}

async function grantUrgentLease(recording: Recording): Promise<void> {
  const asked = recording.run('EtcdRestore').inputOf<LockRequest>('keeper.ask');
  await grantLease(recording, [{ ...asked, ...urgencyOf('EtcdRestore', {}) }]);
}

/** A roll, the release of an application and a join hold the zone together. */
async function grantSharedLease(recording: Recording): Promise<void> {
  const requestOf = (type, scope) => ({
    ...recording.run(type).inputOf<LockRequest>('keeper.ask'),
    ...scope,
  });
  await grantLease(recording, [
    requestOf('RollingServiceUpdate', lockScopeOf({ service: 'web' })),
    requestOf('ApplyServices', lockScopeOf({ changes: ['store'], applications: ['shop'] })),
    requestOf('NodeJoin', WORKER_JOIN_SCOPE),
  ]);
}

async function shareLeaseWithScaleUp(recording: Recording): Promise<void> {
  const [removal, join] = ['NodeRemove', 'NodeJoin'].map((type) =>
    recording.run(type).inputOf<LockRequest>('keeper.ask'),
  );
  await grantLease(recording, [removal, { ...join, ...WORKER_JOIN_SCOPE, isScaleUp: true }], (state) =>
    withScaleUps(state, removal.operation, { allowed: true, at: state.since }),
  );
}

/** The repair of a border holds the zone beside the release that it has passed. */
async function letRepairPass(recording: Recording): Promise<void> {
  const [release, repair] = ['ApplyServices', 'NodeReplace'].map((type) =>
    recording.run(type).inputOf<LockRequest>('keeper.ask'),
  );
  await grantLease(recording, [
    { ...release, ...lockScopeOf({ service: 'web' }) },
    {
      ...repair,
      ...urgencyOf('NodeReplace', { machine: 'border-0', urgent: true }),
      passes: [release.operation],
    },
  ]);
}

async function grantLease(
  { cloud, bucket, manifest }: Recording,
  requests,
  afterGrant = (state) => state,
): Promise<void> {
  const { zone, updatedAt: at } = manifest;
  const lives = new Map(requests.map(({ operation }) => [operation, 'at work']));
  const holding = requests.reduce(
    (state, one) => afterGrant(nextLockState(state, [one], { lives, at })),
    initialLockState(zone),
  );
  cloud.objects.delete(`zones/${zone}/fence.json`);
  const previous = { holding: initialLockState(zone), etag: undefined };
  await writeLockRecord(cloud.clients.s3, bucket, holding, previous, signal);
}

/** Leaves the marker of a backup that Object Lock has kept a rollback from deleting. */
async function rollBackLockedBackup(recording: Recording): Promise<void> {
  const { cloud, bucket } = recording;
  const send = async (command) => {
    if (command.constructor.name === 'DeleteObjectCommand')
      throw new S3ServiceException({
        name: 'AccessDenied',
        message: 'Access Denied because object protected by object lock.',
      });
    const response = await cloud.clients.s3.send(command);
    return { ...response, Versions: response.Versions?.map((one) => ({ ...one, VersionId: 'locked' })) };
  };
  const s3 = Object.assign(Object.create(cloud.clients.s3), { send });
  // The sample zone's backup is pinned, which would stop the rollback earlier.
  cloud.objects.delete(`zones/${recording.manifest.zone}/backups/retention.json`);
  await etcdBackupHandler({ s3 }, { bucket }).remove({ id: (await backupOf(recording)).folder }, undefined, {
    signal,
  });
}
