import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { peerUrl } from '../../domain/etcd/clusters.ts';
import {
  REVISION_BUMP_METADATA_KEY,
  etcdMemberName,
  type MachineConfig,
} from '../../domain/machine-config.ts';
import type { MachineMetadata } from '../host/metadata.ts';
import type { MachineStore } from '../host/store.ts';
import type { JoinDependencies } from './machine.ts';

const FOLDER = '/var/lib/etcd';
/** etcd's data directory. It exists once the member has been initialized. */
const DATA = `${FOLDER}/member`;
const SNAPSHOT = `${FOLDER}/restore.db`;
const STAGING = `${FOLDER}/restored`;

/**
 * Before etcd starts, restores the first member's data from a snapshot in the machine's prefix of the zone store. Does
 * nothing if the data directory exists, so a rebooted machine keeps its data.
 *
 * @throws {Error} if the snapshot's checksum differs from the one in the machine config
 */
export async function restoreEtcd(
  { files, report, pollMs, etcdutl = '/usr/local/bin/etcdutl' }: JoinDependencies,
  config: MachineConfig,
  { privateIp }: MachineMetadata,
  store: MachineStore,
): Promise<void> {
  const { restore, token, initialCluster } = config.cluster.etcd;
  if (restore === undefined || existsSync(files.at(DATA))) return;
  await report.enter('restore');
  mkdirSync(files.at(FOLDER), { recursive: true, mode: 0o700 });
  const snapshot = files.at(SNAPSHOT);
  let fetched = await store.fetch(store.keys.snapshot, snapshot);
  while (fetched === undefined) {
    await report.detail('waiting for the etcd snapshot to be copied to this machine');
    // The zone has no API server while this director waits.
    await sleep(pollMs / 4);
    fetched = await store.fetch(store.keys.snapshot, snapshot);
  }
  const { sha256, metadata } = fetched;
  if (sha256 !== restore.sha256)
    throw new Error(`Cannot restore etcd: the snapshot has SHA-256 ${sha256}, expected ${restore.sha256}`);
  await report.detail('restoring the snapshot');
  const staging = files.at(STAGING);
  rmSync(staging, { recursive: true, force: true });
  await promisify(execFile)(etcdutl, [
    'snapshot',
    'restore',
    snapshot,
    `--data-dir=${staging}`,
    `--name=${etcdMemberName(config.slot)}`,
    `--initial-cluster=${initialCluster}`,
    `--initial-cluster-token=${token}`,
    `--initial-advertise-peer-urls=${peerUrl('kubernetes', privateIp)}`,
    `--bump-revision=${bumpOf(metadata)}`,
    '--mark-compacted',
  ]);
  files.chownRecursive(FOLDER, 'etcd');
  // The rename commits the restore, so it comes last.
  renameSync(staging, files.at(DATA));
  rmSync(snapshot, { force: true });
}

/** How far to bump the revision. Without a bump, clients would see revisions go backwards. */
function bumpOf({ [REVISION_BUMP_METADATA_KEY]: bump = '' }: Readonly<Record<string, string>>): string {
  if (/^\d+$/.test(bump)) return bump;
  throw new Error(
    `Cannot restore etcd: the snapshot's metadata "${REVISION_BUMP_METADATA_KEY}" is "${bump}", expected a number`,
  );
}
