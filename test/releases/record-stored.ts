/**
 * Records one sample of every stored format, written by this checkout's code. What only machines can produce, such as a
 * snapshot record, comes from the recorded histories. `stored.test.ts` reads the samples of all releases.
 */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { MockActivityEnvironment } from '@temporalio/testing';
import { stringify } from 'yaml';
import { z } from 'zod';
import { recoverySetMutations } from '../../activities/etcd/recovery-set-mutations.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import {
  environmentMutations,
  type EnvironmentDnsStateUpdate,
} from '../../activities/dns/environment-mutations.ts';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { storeMutations } from '../../activities/store/store-mutations.ts';
import { s3BackupStore } from '../../activities/cloud/store/backups.ts';
import { writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { planStore } from '../../activities/cloud/store/plans.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { etcdBackupHandler } from '../../activities/etcd/backup-handlers.ts';
import { externalHostHandler } from '../../activities/machine/host-handler.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import type { InputWithZoneLockLease } from '../../activities/runtime/wrappers.ts';
import type { HandlerContext } from '../../activities/runtime/handler-types.ts';
import { machineStoreKeys, machineCertificateProfiles } from '../../activities/pki/machine-document.ts';
import { createSigningRequest } from '../../agents/host/key-pairs.ts';
import { maintainProofStore } from '../../activities/pki/proof-key.ts';
import { addToOutbox, OUTBOX_KEY, type Outbox } from '../../clients/notify/outbox.ts';
import type { NotificationReceiver } from '../../clients/notify/settings.ts';
import { writeArchive } from '../../planning/recipes/pack.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { uploadServicesSpec } from '../../planning/services/send-services.ts';
import { renderInitialResources, uploadInitialResources } from '../../planning/zones/initial-resources.ts';
import { canonicalArchiveListing, recipeArchiveKey } from '../../domain/image/archive.ts';
import * as keys from '../../domain/discovery/keys.ts';
import * as values from '../../domain/discovery/values.ts';
import { updateRetentionRecord } from '../../connections/backups/catalogue.ts';
import { withBackupPinned, withRetentionRules } from '../../domain/etcd/retention-record.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { nextLockState, initialLockState } from '../../domain/lock/leases.ts';
import { MACHINE_ROLES } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { storedScheduleSchema, scheduleKey } from '../../domain/schedules.ts';
import { secretKey, withSecretVersion } from '../../domain/services/state/secret-versions.ts';
import { planKey, serializePlanSplittingUserData } from '../../domain/store/plan.ts';
import { instanceProfileStep } from '../../domain/zone/steps/access-steps.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { zoneFactsSchema } from '../../domain/zone/layout/facts.ts';
import { initialZoneLayout, planMachineInSlot } from '../../domain/zone/layout/layout.ts';
import { resourceRefsByStep } from '../../domain/zone/state/zone-manifest.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { existingZoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import {
  storedZoneWatchInputSchema,
  zoneWatchStoreKey,
  serializeZoneWatch,
} from '../../domain/zone/automation/watch.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { memoryCloud, type MemoryCloud } from './memory-cloud.ts';
import { readRecordedRun, type RecordedRun } from './recorded-run.ts';
import { recordFeatureSamples } from './record-features.ts';
import { noteServices, type Recording } from './recording.ts';
import { SCHEMAS } from './stored-documents.ts';

const ROOT = join(import.meta.dirname, '../..');
const { signal } = new AbortController();

/**
 * Replaces the contents of `folder` with samples.
 *
 * @param histories folder of recorded histories; default: that of the newest release
 * @returns the store that the samples were copied from; only it has their S3 metadata
 */
export async function recordStoredSamples(folder: string, histories?: string): Promise<MemoryCloud> {
  const from = histories ?? (await newestHistories());
  const run = (type: string, scene = 'completed'): RecordedRun =>
    readRecordedRun(join(from, `${type}-${scene}.json`));
  const write = async (path: string, content: unknown): Promise<void> => {
    // Windows allows no colon in a file name.
    const file = join(folder, path.replaceAll(':', '%3A'));
    await mkdir(dirname(file), { recursive: true });
    await writeFile(
      file,
      typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content),
    );
  };
  await rm(folder, { recursive: true, force: true });
  const cloud = memoryCloud();
  await new MockActivityEnvironment().run(async () => {
    const recording = { cloud, run, write, ...(await createZone(cloud, run('CreateZone'))) };
    await recordCertificates(recording);
    await recordFence(recording);
    await recordBackup(recording);
    await recordServices(recording, folder);
    await recordRecoverySet(recording);
    await recordEnvironment(recording);
    await recordMachines(recording);
    await recordImage(recording, folder);
    await recordResources(recording);
    await maintainProofStore(cloud.clients, { bucket: recording.bucket, wantsProofs: true }, signal);
    await recordFeatureSamples(recording);
  });
  for (const [key, { text }] of cloud.objects) await write(`store/${key}`, text);
  await write(
    'readers.json',
    Object.fromEntries(Object.entries(SCHEMAS).map(([format, [, schema]]) => [format, acceptedBy(schema)])),
  );
  await write('README.md', README);
  return cloud;
}

/** What this release's reader accepts, as JSON Schema, to check what later releases write. Readers accept unknown keys. */
const acceptedBy = (schema: z.ZodType): unknown =>
  z.toJSONSchema(schema, {
    io: 'input',
    unrepresentable: 'any',
    override({ zodSchema, jsonSchema }) {
      // A service's `from` is a path in a user's file, and the content of the manifests once stored.
      if (zodSchema.def.innerType?.def.type === 'custom') delete jsonSchema.type;
      delete jsonSchema.description;
      if (jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties;
    },
  });

async function newestHistories(): Promise<string> {
  const folder = join(ROOT, 'test/fixtures/histories');
  const paths = await readdir(folder, { recursive: true });
  const releases = paths.filter((path) => path.endsWith('CreateZone-completed.json')).map(dirname);
  return join(folder, releases.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1) ?? '');
}

const contextOf = (owner: Owner): HandlerContext =>
  ({ owner, tags: {}, signal }) as unknown as HandlerContext;

async function createZone(
  { clients }: MemoryCloud,
  creation: RecordedRun,
): Promise<Pick<Recording, 'bucket' | 'manifest'>> {
  const mutations = manifestMutations(clients, { dns: undefined as never });
  const opening = creation.inputOf<Parameters<(typeof mutations)['manifest.open']>[0]>('manifest.open');
  const spec = existingZoneSpecSchema.parse(opening.spec);
  const facts = zoneFactsSchema.parse(opening.facts);
  const { text } = serializePlanSplittingUserData(planZone(spec, facts, nodeUserData), opening);
  await planStore(clients.s3, opening.bucket).write(planKey(opening.operation), text, signal);
  await mutations['manifest.open']({ ...opening, spec, facts });
  for (const input of creation.inputsOf<never>('manifest.note')) await mutations['manifest.note'](input);
  const { manifest } = await readManifestOrThrow(clients.s3, opening, signal);
  return { bucket: opening.bucket, manifest };
}

async function recordCertificates({ cloud, bucket, manifest }: Recording): Promise<void> {
  const authorities = authorityHandler(cloud.clients, { bucket });
  for (const { owner, plan } of manifest.made.filter(({ kind }) => kind === 'authority')) {
    const ref = await authorities.create(plan as PlanOf<'authority'>, contextOf(owner));
    await authorities.complete?.(ref, plan as PlanOf<'authority'>, contextOf(owner));
  }
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const keyPem = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const certificates = machineCertificatesHandler(cloud.clients, { bucket, pollMs: 0 });
  for (const entry of manifest.made.filter(({ step }) => /^machines\/\w+-0\/certificates$/.test(step))) {
    const plan = machineCertificates.plan.parse(entry.plan);
    const profileName = String(
      resourceRefsByStep(manifest.made).get(instanceProfileStep(plan.role))?.['profileName'],
    );
    cloud.instances.set(plan.instanceId, { privateIp: String(plan.facts['privateIp']), profileName });
    for (const { id } of machineCertificateProfiles(plan))
      cloud.put(machineStoreKeys(plan).request(id), createSigningRequest(keyPem, id));
    await certificates.create(plan, contextOf(entry.owner));
  }
}

async function recordFence({
  cloud,
  bucket,
  manifest: { zone, updatedAt: at },
  run,
}: Recording): Promise<void> {
  const request = run('ApplyServices').inputOf<Parameters<typeof nextLockState>[1][number]>('keeper.ask');
  const holding = nextLockState(initialLockState(zone), [request], {
    lives: new Map([[request.operation, 'at work']]),
    at,
  });
  await writeLockRecord(
    cloud.clients.s3,
    bucket,
    holding,
    { holding: initialLockState(zone), etag: undefined },
    signal,
  );
}

async function recordBackup({ cloud: { clients }, bucket, manifest, run }: Recording): Promise<void> {
  const backup = run('EtcdBackupRestore');
  const { plan, owner } = backup.inputOf<{ plan: PlanOf<'etcd-backup'>; owner: Owner }>('etcd-backup.create');
  await etcdBackupHandler(clients, { bucket }).create(plan, contextOf(owner));
  await retentionMutations(clients)['backup.settle'](backup.inputOf('backup.settle'));
  await retentionMutations(clients)['backup.proven'](backup.inputOf('backup.proven'));
  await storeMutations(clients, { bucket })['record.write'](backup.inputOf('record.write'));
  const pin = { actor: 'alice', reason: 'before the upgrade', at: manifest.updatedAt };
  await updateRetentionRecord(s3BackupStore(clients.s3, bucket, signal), manifest.zone, (record) =>
    withBackupPinned(withRetentionRules(record, { daily: 14 }), plan.claim.backup, pin),
  );
}

async function recordRecoverySet({ cloud, bucket, manifest: { zone }, run }: Recording): Promise<void> {
  const { plan } = run('EtcdBackupRestore').inputOf<{ plan: PlanOf<'etcd-backup'> }>('etcd-backup.create');
  await recoverySetMutations(cloud.clients)['backup.collect']({ bucket, zone, backup: plan.claim.backup });
}

/** Applied beside `examples/services.yml`, for attributes that the example does not have. */
const SECOND_SERVICE = {
  api: {
    num_instances: 2,
    drain_seconds: 30,
    service_credentials: [{ name: 'api' }],
    monitoring_endpoints: [{ port: 9100 }],
    public_endpoints: [{ name: 'backend', port: 7000, scheme: 'tcp' }],
    containers: [{ name: 'api', image: 'api:1', port: 7000, volumes: { '/srv/api': '/data:rw' } }],
  },
};

async function recordServices(recording: Recording, folder: string): Promise<void> {
  const { cloud, bucket, manifest, write } = recording;
  const example = await readFile(join(ROOT, 'examples/services.yml'), 'utf8');
  await write('services.yml', example.replace(/^#.*\n/gm, '') + stringify(SECOND_SERVICE));
  const services = await readServices(join(folder, 'services.yml'));
  await uploadServicesSpec(cloud.clients, bucket, services);
  const rolls = await noteServices(recording, services);
  const at = manifest.updatedAt;
  const value = {
    version: 'a1b2c3d4e5f6',
    setAt: at,
    setBy: 'alice',
    sealed: randomBytes(32).toString('base64'),
  };
  cloud.put(secretKey('token'), JSON.stringify(withSecretVersion(undefined, value, new Set())));
  const definitions = rolls.map(({ service, definition }) => [
    keys.routingDefinitionKey(service),
    definition,
  ]);
  await write('discovery.json', { ...Object.fromEntries(definitions), ...discoveryValues(at) });
}

const discoveryValues = (at: string): Record<string, unknown> => ({
  [keys.discoveryMemberKey('node')]: values.memberSchema.parse({
    podCidr: '10.64.0.0/24',
    instanceId: 'i-1',
    name: 'worker-0',
    privateIp: '172.16.6.202',
  }),
  [keys.borderKey('i-2')]: values.borderSchema.parse({ name: 'border-0', privateIp: '172.16.6.10' }),
  [keys.agentLivenessKey('node')]: values.agentLivenessSchema.parse({ bootId: 'boot', at }),
  [keys.instanceRegistrationKey('node', 'web', 1)]: values.instanceRegistrationSchema.parse({
    address: '10.64.0.5:8080',
    pod: 'web-g1-1',
    uid: 'uid',
  }),
  [keys.routerReportKey('i-2')]: values.routerReportSchema.parse({ revision: 7, drained: 7, at }),
});

async function recordEnvironment({
  cloud,
  manifest: { zone, updatedAt: at },
  run,
}: Recording): Promise<void> {
  // A worker takes the lease off the input before it calls the activity.
  const { lease: _lease, ...promotion } = run('PromoteZone').inputOf<
    EnvironmentDnsStateUpdate & InputWithZoneLockLease
  >('environment.note');
  await environmentMutations(cloud.clients)['environment.note'](promotion);
  const id = `backup-${zone}`;
  const type = 'EtcdBackupRestore';
  const schedule = storedScheduleSchema.parse({
    format: 1,
    id,
    type,
    zone,
    everyMs: 3_600_000,
    input: run(type).input,
  });
  cloud.put(scheduleKey(id), JSON.stringify(schedule));
  const watch = storedZoneWatchInputSchema.parse(run('ZoneWatch', 'replaced').input);
  cloud.put(zoneWatchStoreKey(watch.zone), serializeZoneWatch(watch));
  const outbox: Outbox = { format: 1, began: at, lookedAt: at, events: {} };
  const notification = { id: '1', event: 'failed', at, environment: 'dev', text: 'It failed', zone } as const;
  addToOutbox(outbox, 'failed', notification, [{ name: 'team', events: ['failed'] } as NotificationReceiver]);
  cloud.put(OUTBOX_KEY, JSON.stringify(outbox));
}

async function recordMachines({ cloud, bucket, manifest, write }: Recording): Promise<void> {
  const { zone, spec, facts, updatedAt, made } = manifest;
  const layout = initialZoneLayout(spec, zoneFactsSchema.parse(facts));
  for (const role of MACHINE_ROLES)
    await write(`machine/${role}.json`, machineConfig(layout, planMachineInSlot(spec, role, 0)));
  const id = 'i-ffff0123456789ab';
  const invitation = {
    zone,
    id,
    address: '192.168.10.5',
    tokenSha256: sha256Hex('token'),
    expiresAt: updatedAt,
    prefix: `machines/role:${id}/`,
  };
  await externalHostHandler(cloud.clients, { bucket }).create(invitation, contextOf(made[0]?.owner as Owner));
}

async function recordImage({ cloud, run, write }: Recording, folder: string): Promise<void> {
  const bake = run('BakeAmi');
  await write('image-tags.json', bake.inputOf<{ plan: PlanOf<'image'> }>('image.create').plan.lineage);
  cloud.put(bake.inputOf<{ key: string }>('bake.result').key, JSON.stringify(bake.resultOf('bake.result')));
  const text = 'sample\n';
  const entries = [
    { path: 'files/motd', mode: 0o644, bytes: text.length, sha256: sha256Hex(text), content: { text } },
  ];
  const path = `store/${recipeArchiveKey(sha256Hex(canonicalArchiveListing(entries)))}`;
  await mkdir(dirname(join(folder, path)), { recursive: true });
  await writeArchive(entries, join(folder, path));
}

async function recordResources({ cloud, bucket }: Recording): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'zonewright-sample-'));
  try {
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'settings' }, data: { a: 'b' } };
    await writeFile(join(folder, 'settings.yaml'), stringify(object));
    const source = { name: 'settings', path: 'settings.yaml', namespace: 'tools' };
    await uploadInitialResources(
      cloud.clients,
      bucket,
      await renderInitialResources([source], folder, undefined as never),
      'zone03',
    );
  } finally {
    await rm(folder, { recursive: true });
  }
}

const README = `# Stored samples

\`test/releases/record-stored.ts\` made these files with this release's code, against S3, KMS and EC2 in memory. Do not edit them.
\`store/\` mirrors the zone store; \`%3A\` in a name stands for a colon. The keys and secrets are for tests and protect nothing.

| sample | how it was made |
| --- | --- |
| manifest, backup, snapshot, proof, operation record, environment | the release's activities, called with the inputs in its recorded histories |
| recovery set | its activity, from the other samples |
| plan, \`machine/\` (machine.json) | its planner, from the zone specification in the history of CreateZone |
| sealed keys, signing requests, certificates | its CA handler, its agent's request code and its signer, for one machine of each role |
| services, revisions, sent services, definitions in \`discovery.json\` | its planner and activities, from \`services.yml\` |
| fence, retention, secret, outbox, invitation, rendered resources, recipe archive | its functions that build them, with example arguments |
| schedule, watch, other values in \`discovery.json\` | its schemas, from workflow inputs in the histories or from example arguments |
| \`image-tags.json\`, bake result | copied from the history of BakeAmi |
| \`features/\` | the objects that each optional feature adds to \`store/\` or changes, written by its activities; snapshots are placeholders, the manifests of genesis and pools come from its planner, and the records of an attached cluster, its restore, a node roll, the control plane and a self-test from its schemas |
| \`readers.json\` | its schemas as JSON Schema: what its readers accept from later releases |
`;
