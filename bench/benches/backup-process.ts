/** Takes one backup in a separate process, like a zone's Temporal worker. Reads its task from stdin and prints the cost. */
import { readFileSync } from 'node:fs';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { recoverySetMutations } from '../../activities/etcd/recovery-set-mutations.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { createAwsClients, type ConnectionOptions } from '../../activities/cloud/aws/clients.ts';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';
import type { ScratchEtcdSettings } from '../../activities/etcd/scratch.ts';
import { backupFolder } from '../../domain/etcd/backup.ts';
import { inActivity } from '../../test/activities/run-handler.ts';

export interface BackupTask {
  readonly access: EtcdAccess;
  readonly store: ConnectionOptions;
  readonly scratch: ScratchEtcdSettings;
  /** The API server on that etcd, its binary, and its EncryptionConfiguration. */
  readonly apiServer: {
    readonly access: KubernetesAccess;
    readonly path: string;
    readonly encryption: string;
  };
  readonly bucket: string;
  readonly zone: string;
  readonly backup: string;
  /** Makes it the backup of an attached cluster: read-only, compressed, encrypted and without a recovery set. */
  readonly snapshotKeyFile?: string;
}

export interface BackupCost {
  /** The time to write the canary Secret, stream the snapshot and store the recovery set. */
  readonly seconds: number;
  readonly processorSeconds: number;
  readonly bytes: number;
  /** Peak RSS above the RSS after loading the modules. */
  readonly mebibytes: number;
  readonly proofSeconds: number;
}

const { access, store, scratch, apiServer, bucket, zone, backup, snapshotKeyFile } = JSON.parse(
  readFileSync(0, 'utf8'),
) as BackupTask;
const { s3 } = createAwsClients(store);
const readKey = (): Promise<string> => Promise.resolve(apiServer.encryption);
const mutations = backupMutations(
  access,
  snapshotKeyFile
    ? { s3, scratch, readOnly: true, compresses: true, snapshotKeyFile }
    : { s3, scratch, apiServer: { path: apiServer.path, readKey } },
  apiServer.access,
);
const input = { bucket, zone, folder: backupFolder(zone, backup), backup, lease: { none: backup } };

const before = process.memoryUsage.rss();
let peak = before;
const timer = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 20);
const began = performance.now();
const cpu = process.cpuUsage();
const record = await inActivity(() => mutations['etcd.snapshot'](input));
if (!snapshotKeyFile) await inActivity(() => recoverySetMutations({ s3 })['backup.collect'](input));
const { user, system } = process.cpuUsage(cpu);
const seconds = (performance.now() - began) / 1_000;
clearInterval(timer);

await inActivity(() => retentionMutations({ s3 })['backup.settle']({ ...input, record }));

const proving = performance.now();
const { verdict, secretNotRead } = await inActivity(() =>
  mutations['etcd.prove']({ ...input, operation: backup, apiServer: { keyId: 'bench' } }),
);
if (verdict !== 'proven') throw new Error(`Cannot measure: the backup is ${verdict}`);
if (secretNotRead !== undefined) throw new Error(`Cannot measure: ${secretNotRead}`);
const cost: BackupCost = {
  seconds,
  bytes: record.bytes,
  processorSeconds: (user + system) / 1_000_000,
  mebibytes: (peak - before) / 2 ** 20,
  proofSeconds: (performance.now() - proving) / 1_000,
};
process.stdout.write(`${JSON.stringify(cost)}\n`);
