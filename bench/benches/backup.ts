import { CreateBucketCommand, GetObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createReadStream, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Readable } from 'node:stream';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { uploadStream } from '../../activities/cloud/store/upload.ts';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { encryptionConfigurationFor } from '../../activities/pki/secrets-encryption.ts';
import { generateKey } from '../../agents/host/key-pairs.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { startApiServer } from '../../test/activities/api-server-fixture.ts';
import { activeZone } from '../../test/domain/zone-fixtures.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startEtcd, type TestEtcd } from '../../test/activities/etcd-fixture.ts';
import { REGION, startS3 } from '../../test/sandbox/aws-proxy-fixture.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { type Measurement, Measurements } from '../measurement.ts';
import type { BackupCost, BackupTask } from './backup-process.ts';

const BASELINE = 'etcdctl snapshot save and upload';
const RESTORE_BASELINE = 'download and etcdutl snapshot restore';
const MEGABYTES = 400;

export const backup: Bench = {
  name: 'backup',
  what: `Backup and test restore of ${MEGABYTES} MB of etcd values, compared with etcdctl and etcdutl`,
  run: measure,
};

async function measure({ repeat, say }: BenchOptions): Promise<readonly Measurement[]> {
  const figures = new Measurements();
  // Compact often: otherwise the write-ahead log doubles the disk and memory use.
  const etcd = await startEtcd('--snapshot-count=500', '--snapshot-catchup-entries=100');
  // Bypass the AWS API proxy: real S3 has none, and its time would count as the backup's.
  const server = await startS3(etcd.folder, true);
  const store = {
    region: REGION,
    endpoint: server.url,
    credentials: server.root,
    requestTimeoutMs: 120_000,
  };
  const { s3 } = createAwsClients(store);
  const encryption = encryptionConfigurationFor(await generateKey());
  const apiServer = await startApiServer(etcd, encryption);
  try {
    const bucket = 'backup-bench';
    await s3.send(new CreateBucketCommand({ Bucket: bucket }));
    const manifest = manifestOfZone(bucket);
    const name = { bucket, key: manifestKey(manifest.zone) };
    await putObject(s3, name, JSON.stringify(manifest), undefined, new AbortController());
    // Each value is a fifth random, so that it compresses about as Kubernetes objects do.
    for (let n = 0; n < MEGABYTES; n++)
      await etcd.client.put(`key-${n}`).value(Buffer.alloc(1_000_000, randomBytes(200_000)));
    for (let round = 1; round <= repeat; round++) {
      measureBackups(figures, etcd.folder, {
        access: etcd.access,
        store,
        scratch: etcd.scratch,
        apiServer: { access: apiServer.access, path: apiServer.path, encryption },
        bucket,
        zone: manifest.zone,
        backup: `backup-${round}`,
      });
      await measureEtcdctl(figures, s3, etcd, bucket, round);
      await measureEtcdutl(figures, s3, etcd, bucket, round);
      say(`${round} of ${repeat}`);
    }
  } finally {
    await apiServer.stop();
    await server.stop();
    await etcd.stop();
  }
  return figures.all();
}

/** The recovery set looks for this zone's CAs, which takes as many requests as if they existed. */
function manifestOfZone(bucket: string): ZoneManifest {
  const manifest = activeZone();
  const { zone } = manifest;
  const made = manifest.made.map((entry) => {
    const plan = { bucket, prefix: `zones/${zone}/pki`, profile: basename(entry.step), zone };
    return entry.kind === 'authority' ? { ...entry, plan } : entry;
  });
  return { ...manifest, made };
}

function measureBackups(figures: Measurements, folder: string, task: BackupTask): void {
  const cost = runBackup(task);
  figures.add('backup', cost.seconds, { unit: 's', baseline: BASELINE });
  figures.add('CPU time', cost.processorSeconds, { unit: 's' });
  figures.add('peak memory', cost.mebibytes, { unit: 'MiB', target: 64 });
  figures.add('size', cost.bytes / 2 ** 20, { unit: 'MiB' });
  figures.add('proof', cost.proofSeconds, { unit: 's', baseline: RESTORE_BASELINE });
  const snapshotKeyFile = join(folder, 'snapshot.key');
  writeFileSync(snapshotKeyFile, randomBytes(32).toString('base64'));
  const encrypted = runBackup({ ...task, backup: `encrypted-${task.backup}`, snapshotKeyFile });
  figures.add('encrypted read-only backup', encrypted.seconds, { unit: 's', baseline: BASELINE });
  figures.add('peak memory, encrypted', encrypted.mebibytes, { unit: 'MiB' });
  figures.add('proof, encrypted', encrypted.proofSeconds, { unit: 's', baseline: RESTORE_BASELINE });
}

function runBackup(task: BackupTask): BackupCost {
  const program = join(import.meta.dirname, 'backup-process.ts');
  // The same Node flags as the systemd unit of a zone's Temporal worker.
  const answer = execFileSync(process.execPath, ['--max-semi-space-size=4', program], {
    input: JSON.stringify(task),
    stdio: ['pipe', 'pipe', 'inherit'],
    encoding: 'utf8',
  });
  return JSON.parse(answer) as BackupCost;
}

async function measureEtcdctl(
  figures: Measurements,
  s3: S3Client,
  etcd: TestEtcd,
  bucket: string,
  round: number,
) {
  const { caFile, certFile, keyFile, endpoints } = etcd.access;
  const file = join(etcd.folder, 'saved.db');
  const access = [
    `--cacert=${caFile}`,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
    `--endpoints=${endpoints[0]}`,
  ];
  const etcdctl = await obtainToolByName('etcdctl');
  const { signal } = new AbortController();
  await figures.time(BASELINE, async () => {
    execFileSync(etcdctl, [...access, 'snapshot', 'save', file], { stdio: 'ignore' });
    const source = createReadStream(file, { highWaterMark: 2 ** 20 });
    await uploadStream(s3, { bucket, key: `saved-${round}.db` }, source, { signal });
  });
  rmSync(file);
}

async function measureEtcdutl(
  figures: Measurements,
  s3: S3Client,
  etcd: TestEtcd,
  bucket: string,
  round: number,
) {
  const file = join(etcd.folder, 'downloaded.db');
  const data = join(etcd.folder, 'restored');
  const etcdutl = await obtainToolByName('etcdutl');
  await figures.time(RESTORE_BASELINE, async () => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: `saved-${round}.db` }));
    await writeFile(file, Body as Readable);
    execFileSync(etcdutl, ['snapshot', 'restore', file, `--data-dir=${data}`], { stdio: 'ignore' });
  });
  for (const path of [file, data]) rmSync(path, { recursive: true });
}
