/** Implements `etcd open`. It calls activity code with the toolchain's programs, in the CLI's process and without Temporal. */
import { access, constants, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SnapshotRejected, withRestoredEtcd, withScratchFolder } from '../activities/etcd/scratch.ts';
import { prepareSnapshotFile, type SnapshotFile } from '../activities/snapshot/file.ts';
import { readKubernetesVersion, readRegistry, type Registry } from '../activities/snapshot/registry.ts';
import { ClientError } from '../connections/errors.ts';
import type {
  OpenedSnapshot,
  SnapshotRequest,
  SnapshotRun,
  SnapshotSummary,
  WithOpenedSnapshot,
} from '../domain/objects/opened-snapshot.ts';
import { DEFAULT_KUBERNETES_VERSION, minorVersionOf } from '../domain/zone/spec/versions.ts';
import {
  createProgressEstimator,
  obtainAllTools,
  obtainToolByName,
  SANDBOX_KUBERNETES,
  ToolUnavailableError,
} from '../toolchain/index.ts';
import { executablesOnPath } from '../toolchain/on-path.ts';
import { readSnapshotKeys } from '../connections/backups/snapshot-keys.ts';
import type { LocalSnapshot } from './fetch-snapshot.ts';
import { requireDiskSpace } from '../activities/etcd/disk-space.ts';

/** etcd allocates its write-ahead log in files of 64 MB. */
const WAL_BYTES = 128 * 1024 * 1024;

export const withOpenedSnapshot: WithOpenedSnapshot = async (request, run, use) => {
  if (executablesOnPath('setpriv').length === 0)
    throw new ClientError('usage', 'Cannot open a snapshot: "setpriv" is not on PATH', {
      expectation: 'Linux with util-linux',
    });
  try {
    const isLocal = request.zone === undefined && !request.snapshot.startsWith('s3://');
    if (isLocal) await requireFile(request.snapshot);
    const keys = request.keyFile === undefined ? [] : await readSnapshotKeys(request.keyFile);
    const given = await readGivenConfiguration(request, run);
    return await withScratchFolder(
      { folder: resolve(tmpdir()), prefix: 'zonewright-open-' },
      async (workDir) => {
        const source: LocalSnapshot = isLocal
          ? { path: resolve(request.snapshot) }
          : await (await import('./fetch-snapshot.ts')).fetchSnapshot(request, workDir, run);
        const file = await prepareSnapshotFile(source.path, workDir, run.signal, keys);
        if (file.entry !== undefined) run.report(`opening "${file.entry}" of the archive`);
        const encryptionConfiguration = given ?? source.encryptionConfiguration;
        return restore({ request, file, workDir, encryptionConfiguration }, run, use);
      },
    );
  } catch (error) {
    throw explain(error as Error, request);
  }
};

async function requireFile(path: string): Promise<void> {
  await access(path, constants.R_OK).catch(({ code }: NodeJS.ErrnoException) => {
    throw new SnapshotRejected(
      code === 'ENOENT'
        ? "there is no such file; expected a file, an s3:// URL, or a backup's name with --zone"
        : `it is not readable (${code})`,
    );
  });
  if (!(await stat(path)).isFile())
    throw new SnapshotRejected("it is not a regular file; in etcd's data directory, open member/snap/db");
}

async function readGivenConfiguration(
  { encryptionConfig }: SnapshotRequest,
  { report }: SnapshotRun,
): Promise<string | undefined> {
  if (encryptionConfig === undefined) return undefined;
  const { readEncryptionConfiguration } = await import('../activities/snapshot/encryption-configuration.ts');
  return readEncryptionConfiguration(encryptionConfig, report);
}

function explain(error: Error, { snapshot }: SnapshotRequest): Error {
  if (error instanceof SnapshotRejected) {
    const why = /expected sha256/.test(error.message)
      ? 'it is damaged: its content does not match its SHA-256 checksum'
      : error.message.replace(/^etcdutl rejected the snapshot/, 'it is damaged');
    return new ClientError('usage', `Cannot open "${snapshot}": ${why}`, { cause: error.cause });
  }
  if (!/ENOSPC|EDQUOT|no space left|disk quota|of disk space|disk is full/.test(error.message)) return error;
  return new ClientError('refused', `Cannot open "${snapshot}": the disk of "${tmpdir()}" is too full`, {
    cause: error,
    expectation: 'room for twice the uncompressed snapshot; TMPDIR selects another folder',
  });
}

const toolOptions = ({ signal, report }: SnapshotRun) => ({
  signal,
  onProgress: createProgressEstimator((line) => report(`tools: ${line}`)),
});

interface Prepared {
  readonly request: SnapshotRequest;
  readonly file: SnapshotFile;
  readonly workDir: string;
  readonly encryptionConfiguration: string | undefined;
}

async function restore<T>(
  { request, file, workDir, encryptionConfiguration }: Prepared,
  run: SnapshotRun,
  use: (opened: OpenedSnapshot) => Promise<T>,
): Promise<T> {
  await requireDiskSpace(tmpdir(), file.bytes + WAL_BYTES);
  const tools = await obtainAllTools(['etcd', 'etcdutl'], toolOptions(run));
  const settings = { ...tools, folder: workDir, withoutChecksum: !file.hasChecksum };
  // The Kubernetes client takes a second to load, so let etcdutl start first and load it meanwhile.
  const loading = sleep(20).then(() => import('../activities/snapshot/serve.ts'));
  return withRestoredEtcd(settings, workDir, file.path, run.signal, async (etcd) => {
    if (dirname(file.path) === workDir) await rm(file.path);
    const registry = await readRegistry(etcd, run.signal);
    const kubernetesVersion = await readKubernetesVersion(etcd, registry);
    return use({
      summary: { ...summaryOf(file, registry), ...(kubernetesVersion && { kubernetesVersion }) },
      serve: async (body) => {
        const apiServer = await obtainApiServer(request.kubernetesVersion, kubernetesVersion, run);
        return (await loading).serveSnapshot(
          { ...apiServer, etcd, registry, workDir, encryptionConfiguration },
          run,
          body,
        );
      },
    });
  });
}

const summaryOf = (
  { bytes, hasChecksum }: SnapshotFile,
  { revision, keys, kinds, otherKeys }: Registry,
): SnapshotSummary => ({
  revision,
  bytes,
  hasChecksum,
  keys,
  otherKeys,
  objects: kinds
    .flatMap(({ kind, counts }) =>
      [...counts].map(([namespace, count]) => ({ ...(namespace && { namespace }), kind, count })),
    )
    .toSorted((a, b) => (a.namespace ?? '').localeCompare(b.namespace ?? '') || a.kind.localeCompare(b.kind)),
});

/** An API server can read objects that older versions stored, but silently drops fields that newer versions added. */
export const apiServerVersionFor = (cluster = SANDBOX_KUBERNETES): string =>
  [SANDBOX_KUBERNETES, DEFAULT_KUBERNETES_VERSION].find(
    (version) => minorVersionOf(version) >= minorVersionOf(cluster),
  ) ?? cluster;

async function obtainApiServer(asked: string | undefined, cluster: string | undefined, run: SnapshotRun) {
  const kubernetes = asked ?? apiServerVersionFor(cluster);
  if (cluster !== undefined && minorVersionOf(kubernetes) < minorVersionOf(cluster))
    run.report(
      `warning: the snapshot is of Kubernetes ${cluster}; ${kubernetes} leaves out the fields that it does not know`,
    );
  try {
    return {
      apiServerVersion: kubernetes,
      path: await obtainToolByName('kube-apiserver', { ...toolOptions(run), kubernetes }),
    };
  } catch (error) {
    if (!(error instanceof ToolUnavailableError)) throw error;
    throw new ClientError('usage', error.message, {
      expectation: 'an API server that can be obtained; --kubernetes-version selects another',
    });
  }
}
