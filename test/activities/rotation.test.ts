/** The real signer rotates every key of a director, whose real agent code follows. The tests build on each other. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { after, before, test } from 'node:test';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject, readObject } from '../../activities/cloud/store/objects.ts';
import { collectRecoverySet } from '../../activities/etcd/recovery-set-mutations.ts';
import { authorityHandler } from '../../activities/pki/authority-handler.ts';
import { keyQueries } from '../../activities/pki/key-queries.ts';
import { machineCertificatesHandler } from '../../activities/pki/machine-certificates-handler.ts';
import { machineCertificateProfiles, machineStoreKeys } from '../../activities/pki/machine-document.ts';
import { signMachineAgain } from '../../activities/pki/machine-renewal.ts';
import { rotationMutations } from '../../activities/pki/rotation-mutations.ts';
import { encryptionMutations } from '../../activities/zone/encryption-mutations.ts';
import {
  ensureKeysAndListCertsToRequest,
  readCertificates,
  uploadSigningRequests,
} from '../../agents/host/certificates.ts';
import { publicKeyPemOf } from '../../agents/host/key-pairs.ts';
import { ensureServiceAccountKey, installCertificates } from '../../agents/join/certificates.ts';
import type { JoinedMachine } from '../../agents/join/join.ts';
import type { JoinDependencies } from '../../agents/join/machine.ts';
import { JoinReport } from '../../agents/join/report.ts';
import { applyOrder, findNewOrder } from '../../agents/join/rotation.ts';
import { ensureEncryptionConfiguration } from '../../agents/join/secrets-encryption.ts';
import { kmsCiphertextsOf } from '../../domain/backups/import-documents.ts';
import { encryptionKeyOfRecoverySet } from '../../domain/backups/recovery-set.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { certificatesOfBundle } from '../../domain/pki/keyset.ts';
import { ROTATION_TARGETS, storedKeyOf, type RotationPhase } from '../../domain/pki/rotation-names.ts';
import { ENCRYPTION_CONFIG_PATH } from '../../domain/pki/secrets-encryption.ts';
import {
  manifestKey,
  withManifestEntry,
  withRotationProgress,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { machineConfig, makeRoot } from '../agents/machine-fixture.ts';
import { until } from '../waiting.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { createRecordedMachines } from './known-machine.ts';
import { handlerRunner, inActivity, uniqueOwner } from './run-handler.ts';

const { signal } = new AbortController();
const zone = 'zone08';
const PKI = '/etc/kubernetes/pki';
const base = machineConfig('director');
const config = machineConfigSchema.parse({ ...base, cluster: { ...base.cluster, encryptSecrets: true } });
const { files, remove } = makeRoot(config);
const calls: string[] = [];
const systemd = {
  stop: async (units: readonly string[]) => void calls.push(`stop ${units.join()}`),
  restart: async (units: readonly string[]) => void calls.push(`restart ${units.join()}`),
};
const machine = { files, systemd, report: new JoinReport('boot'), pollMs: 100 } as JoinDependencies;
let cloud: Cloud;
let bucket: string;
let joined: JoinedMachine;
let signDirector: () => Promise<void>;
let first: ReturnType<typeof installed>;

const read = (key: string) => readObject(cloud.clients.s3, { bucket, key }, signal);
const put = async (key: string, text: string) =>
  void (await putObject(cloud.clients.s3, { bucket, key }, text, undefined, { signal }));
const readManifest = async () =>
  (await readManifestOrThrow(cloud.clients.s3, { bucket, key: manifestKey(zone) }, signal)).manifest;
const changeManifest = async (change: (manifest: ZoneManifest) => ZoneManifest) =>
  put(manifestKey(zone), JSON.stringify(change(await readManifest())));
const record = (entry: Parameters<typeof withManifestEntry>[1]) =>
  changeManifest((manifest) => withManifestEntry(manifest, entry, manifest.updatedAt));
const activities = () => rotationMutations(cloud.clients, { bucket, pollMs: 10 });
const advance = (phase: RotationPhase) =>
  inActivity(() => activities()['pki.advance']({ zone, step: `r/${phase}` }));
const deliver = (phase: RotationPhase) =>
  inActivity(() => activities()['pki.deliver']({ zone, step: `r/${phase}`, machines: ['director-0'] }));
const keyNamesIn = (text = ''): string[] => text.match(/key-[0-9a-f]{8}/g) ?? [];

const installed = () => ({
  cas: certificatesOfBundle(files.read(`${PKI}/ca.crt`) ?? ''),
  certificate: new X509Certificate(files.read(`${PKI}/apiserver.crt`) ?? ''),
  key: files.read(`${PKI}/apiserver.key`),
  signsTokens: publicKeyPemOf(files.read(`${PKI}/service-account.key`) ?? ''),
  verifiesTokens: files.read(`${PKI}/service-account.pub`) ?? '',
  encryption: keyNamesIn(files.read(ENCRYPTION_CONFIG_PATH)),
  sshCas: files.read('/etc/zonewright/pki/ssh-people.pub')?.trim().split('\n') ?? [],
});
const isSignedBy = (certificate: X509Certificate, ca = '') =>
  certificate.verify(new X509Certificate(ca).publicKey);

async function installAsAJoinDoes(into = files, joinConfig = config): Promise<void> {
  const { store, profiles } = joined;
  const missing = await ensureKeysAndListCertsToRequest(into, config.domain, profiles);
  if (missing.length > 0) {
    await uploadSigningRequests(store, missing);
    await signDirector();
    installCertificates(into, config.domain, (await readCertificates(store)) ?? assert.fail(), missing);
  }
  const apiServer = profiles.find(({ id }) => id === 'apiserver') ?? assert.fail();
  await ensureServiceAccountKey(into, store, apiServer);
  await ensureEncryptionConfiguration(into, store, joinConfig, apiServer);
}

before(async () => {
  cloud = await startCloud();
  bucket = await cloud.bucket('zone-store');
  const [director = assert.fail()] = await createRecordedMachines(cloud, bucket, 8, 'director', 1, {
    certificates: { lifetimeMinutes: 30 },
  });
  const authorities = handlerRunner('authority', authorityHandler(cloud.clients, { bucket }));
  for (const profile of ROTATION_TARGETS.flatMap((target) => storedKeyOf(target) ?? [])) {
    const input = {
      owner: uniqueOwner(`pki/${profile}`),
      plan: { bucket, prefix: `zones/${zone}/pki`, profile, zone },
    };
    await record({
      ...input,
      step: `pki/${profile}`,
      kind: 'authority',
      ref: await authorities.create(input),
    });
  }
  const input = { owner: director.owner, plan: { ...director.plan, encryptSecrets: true as const } };
  const keys = machineStoreKeys(input.plan);
  const store = { keys, put, get: async (key: string) => (await read(key))?.text } as JoinedMachine['store'];
  joined = { config, store, profiles: machineCertificateProfiles(input.plan) };
  await record({
    ...input,
    step: input.owner.step,
    kind: 'machine-certificates',
    ref: { id: keys.certificates },
  });
  const handler = machineCertificatesHandler(cloud.clients, { bucket, pollMs: 10 });
  signDirector = async () => void (await handlerRunner('machine-certificates', handler).create(input));
  await machine.report.openTo(store);
  await installAsAJoinDoes();
  await machine.report.enter('ready');
  first = installed();
});
after(async () => {
  remove();
  await cloud.stop();
});

/** Runs a phase as the workflow does, with every activity repeated. */
async function runPhase(phase: RotationPhase): Promise<void> {
  const at = new Date().toISOString();
  const rotation = { id: 'r', targets: [...ROTATION_TARGETS], startedAt: at, phase, finished: {} };
  await changeManifest((manifest) => withRotationProgress(manifest, { rotation, fingerprints: {}, at }));
  const fingerprints = await advance(phase);
  assert.deepEqual(await advance(phase), fingerprints);
  await inActivity(() => keyQueries(cloud.clients, { bucket })['keys.ready']({ zone }));
  await changeManifest((manifest) => withRotationProgress(manifest, { rotation, fingerprints, at }));
  await assert.rejects(deliver(phase), { type: 'NotYet', message: /director-0 has not begun/ });
  const follow = async () => {
    await applyOrder(machine, joined, (await findNewOrder(machine, joined)) ?? assert.fail('no order'));
    await machine.report.openTo(joined.store, { release: '0.3.0', agents: [], rotationStep: `r/${phase}` });
    await machine.report.enter('ready');
  };
  await Promise.all([follow(), until('the director', 60, () => deliver(phase).then(() => true))]);
  assert.equal(await findNewOrder(machine, joined), undefined);
  // A reboot must not undo the phase.
  await installAsAJoinDoes();
}

test('a machine has no order before a rotation, and its certificates have the lifetime of the zone file', async () => {
  assert.deepEqual(Object.keys((await readCertificates(joined.store)) ?? {}), [
    'certificates',
    'authorities',
    'ssh',
    'serviceAccountKey',
  ]);
  assert.equal(+first.certificate.validToDate - +first.certificate.validFromDate, 30 * 60_000);
  await assert.rejects(advance('trust'), { type: 'Conflict' });
});

test('"trust" adds every new key and replaces the machine\'s own, but signs with the old ones', async () => {
  await runPhase('trust');
  const now = installed();
  assert.deepEqual([now.cas.length, now.cas[0], now.sshCas.length], [2, first.cas[0], 2]);
  assert.ok(isSignedBy(now.certificate, first.cas[0]));
  assert.notEqual(now.key, first.key);
  assert.equal(now.signsTokens, first.signsTokens);
  assert.equal(now.verifiesTokens.match(/BEGIN/g)?.length, 2);
  assert.deepEqual([now.encryption.length, now.encryption[0]], [2, first.encryption[0]]);
  assert.match(calls.join('; '), /^stop kube-apiserver.service; restart [^;]*kube-apiserver[^;]*$/);
});

test('"use" switches to the new keys, and still accepts the old ones', async () => {
  const { cas, key, encryption } = installed();
  await runPhase('use');
  const now = installed();
  assert.deepEqual([now.cas, now.encryption, now.key], [cas.toReversed(), encryption.toReversed(), key]);
  assert.ok(isSignedBy(now.certificate, cas[1]));
  assert.notEqual(now.signsTokens, first.signsTokens);
  assert.ok(now.verifiesTokens.includes(first.signsTokens));
  const [director] = await inActivity(() =>
    encryptionMutations(cloud.clients)['secrets.switch']({ bucket, zone }),
  );
  assert.equal(director?.key, now.encryption[0]);
});

test('a late attempt of an earlier phase is refused, and a renewal keeps the order', async () => {
  await assert.rejects(advance('trust'), { type: 'Conflict' });
  await assert.rejects(deliver('trust'), { type: 'Conflict' });
  const manifest = await readManifest();
  const entry = manifest.made.find(({ ref }) => ref?.id === joined.store.keys.certificates) ?? assert.fail();
  const object = (await read(joined.store.keys.certificates)) ?? assert.fail();
  await signMachineAgain(cloud.clients, { manifest, entry, object }, signal);
  assert.equal((await readCertificates(joined.store))?.rotation?.step, 'r/use');
});

test('a renewal that brings another bundle leaves the restart to the rotation', async () => {
  const document = (await readCertificates(joined.store)) ?? assert.fail();
  const authorities = { ...document.authorities, kubernetes: installed().cas[0] ?? '' };
  assert.equal(installCertificates(files, config.domain, { ...document, authorities }, []), 'nothing');
});

test('"drop" leaves only the new keys on the machine and in the public bundle', async () => {
  await runPhase('drop');
  const now = installed();
  assert.deepEqual([now.cas.length, now.sshCas.length, now.encryption.length], [1, 1, 1]);
  assert.ok(!isSignedBy(first.certificate, now.cas[0]));
  assert.equal(now.verifiesTokens, now.signsTokens);
  assert.notDeepEqual(now.encryption, first.encryption);
  assert.deepEqual(
    certificatesOfBundle((await read(`zones/${zone}/pki/kubernetes/certificate.pem`))?.text ?? ''),
    now.cas,
  );
  const stored = JSON.parse((await read(`zones/${zone}/pki/kubernetes/key.sealed`))?.text ?? '') as object;
  assert.deepEqual(Object.keys(stored), ['certificate', 'key']);
});

test('a recovery set has the retired encryption key, so that a replica can rewrap it', async () => {
  const set = await collectRecoverySet(cloud.clients.s3, { bucket, zone, backup: 'b' }, signal);
  const { text = '', sealed } = encryptionKeyOfRecoverySet(set) ?? {};
  assert.equal(sealed?.kmsCiphertexts.length, 2);
  assert.deepEqual([...kmsCiphertextsOf(text).values()], sealed.kmsCiphertexts);
});

test('only a director that restores, or joins during a restore, reads with the retired key', async (t) => {
  const [active] = installed().encryption;
  const keysOfNewDirector = async (restore?: { sha256: string }) => {
    const other = makeRoot(config);
    t.after(other.remove);
    await inActivity(() =>
      machineCertificatesHandler(cloud.clients, { bucket, pollMs: 10 }).remove(
        { id: joined.store.keys.certificates, serials: [] },
        undefined,
        { signal } as never,
      ),
    );
    const etcd = { ...config.cluster.etcd, restore };
    await installAsAJoinDoes(other.files, { ...config, cluster: { ...config.cluster, etcd } });
    return keyNamesIn(other.files.read(ENCRYPTION_CONFIG_PATH));
  };
  assert.deepEqual(await keysOfNewDirector(), [active]);
  assert.deepEqual(await keysOfNewDirector({ sha256: '' }), [active, ...first.encryption]);
  await changeManifest((manifest) => ({ ...manifest, secretsEncryption: 'started' }));
  assert.deepEqual(await keysOfNewDirector(), [active, ...first.encryption]);
});
