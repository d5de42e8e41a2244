/** Runs a temporary kube-apiserver on a backup, so that its Kubernetes objects can be read. */
import { generateKeyPair, type KeyObject } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Etcd3 } from 'etcd3';
import * as x509 from '../../connections/x509.ts';
import { MINUTE } from '../../domain/durations.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { BackupApiServerSettings } from '../../domain/backups/recovery-set.ts';
import {
  closeApiServerConnectionPool,
  sendApiServerGetRequest,
  type CertificateAccess,
} from '../cloud/kubernetes/client.ts';
import { newSerial } from '../pki/authority.ts';
import { backdatedNotBefore, validity } from '../pki/certificate.ts';
import type { BackupAccess } from '../zone-access.ts';
import { reportProgress } from './progress.ts';
import { Program, scratchEtcdSocket, SnapshotRejected, withRestoredEtcd } from './scratch.ts';
import { clearAlarms } from './state.ts';
import { withDownloadedSnapshot, type StoredSnapshot } from './stored-snapshot.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';

export interface BackupToServe {
  readonly bucket: string;
  /** The snapshot object, which must be where the border can read it. A `SnapshotRecord` will do. */
  readonly snapshot: StoredSnapshot;
  /** The result of the workflow function `deliverBackupKey`. */
  readonly settings: BackupApiServerSettings;
}

/**
 * Downloads a backup, runs a temporary etcd and an API server on it, calls `use`, and removes everything again.
 *
 * The API server listens on loopback, and accepts only the certificate that `use` is given. It can reach nothing but the
 * temporary etcd. Aggregated APIs therefore return 503, and so does a custom resource that needs a conversion webhook.
 * It has no watch cache, so list in pages.
 *
 * @throws {ZonewrightError} `GateFailed` if the disk is too small, or the snapshot is missing or damaged
 */
export async function withBackupApiServer<T>(
  access: BackupAccess,
  { bucket, snapshot, settings }: BackupToServe,
  signal: AbortSignal,
  use: (kubernetes: CertificateAccess) => Promise<T>,
): Promise<T> {
  const launch = await prepareApiServer(access, settings);
  const refuse = (why: string, cause?: unknown): ZonewrightError =>
    new ZonewrightError('GateFailed', `Cannot read the backup "${snapshot.key}": ${why}`, { cause });
  return withDownloadedSnapshot(access, bucket, snapshot, signal, async ({ workDir, file, object }) => {
    if (object === undefined) throw refuse('its snapshot is not in the bucket');
    if (object.sha256 !== snapshot.sha256)
      throw refuse(`its SHA-256 is ${object.sha256}, expected ${snapshot.sha256}`);
    reportProgress('restoring the snapshot into a temporary etcd');
    try {
      return await withRestoredEtcd(access.scratch, workDir, file, signal, async (etcd) => {
        await rm(file);
        return withScratchApiServer({ ...launch, workDir, etcd, waitFor: ALL_APIS_SERVED }, signal, use);
      });
    } catch (error) {
      throw error instanceof SnapshotRejected ? refuse(error.message, error) : error;
    }
  });
}

/** Everything that is needed to start an API server, except for an etcd. */
export interface PreparedApiServer {
  readonly path: string;
  readonly serviceCidr: string;
  /** Contains the key. */
  readonly encryptionConfiguration: string | undefined;
}

/** Fetches the backup's key. Call it before the download, which is wasted if the key is not there. */
export async function prepareApiServer(
  { apiServer }: BackupAccess,
  { keyId, serviceCidr = '10.96.0.0/16' }: BackupApiServerSettings,
): Promise<PreparedApiServer> {
  if (apiServer === undefined) throw new TypeError('Cannot start an API server: this worker has none');
  const encryptionConfiguration = keyId === undefined ? undefined : await apiServer.readKey(keyId);
  // This border joined after the delivery. The next attempt may run on another one.
  if (keyId !== undefined && encryptionConfiguration === undefined)
    throw new NotYet(`waiting for a border that has the backup's encryption key "${keyId}"`, 2_000);
  return { path: apiServer.path, serviceCidr, encryptionConfiguration };
}

/** Succeeds as soon as built-in resources are served. */
export const CORE_API_SERVED = '/api/v1/namespaces?limit=1';
/** Succeeds once custom resources are served too. The informers never sync if a single Secret cannot be decrypted. */
export const ALL_APIS_SERVED = '/readyz?exclude=informer-sync';

const START_TIMEOUT_MS = 5 * MINUTE;

/** Makes Go collect garbage early, because a border has 2 GiB and also runs the zone's routers. */
const GO_MEMORY_LIMIT = '512MiB';

interface Launch extends PreparedApiServer {
  /** The directory of a running temporary etcd, and a client of it. */
  readonly workDir: string;
  readonly etcd: Etcd3;
  /** The path that must return 200 before the API server is used. */
  readonly waitFor: string;
  readonly startTimeoutMs?: number;
  readonly etcdPrefix?: string;
  /** Default: the heartbeat of the current activity. */
  readonly onProgress?: (text: string) => void;
}

/** Starts an API server on a running temporary etcd, calls `use`, and stops it. The API server writes to that etcd. */
export async function withScratchApiServer<T>(
  launch: Launch,
  signal: AbortSignal,
  use: (kubernetes: CertificateAccess) => Promise<T>,
): Promise<T> {
  (launch.onProgress ?? reportProgress)('starting an API server on the restored data');
  await clearAlarms(launch.etcd);
  const files = await writeFiles(launch);
  const port = await findFreeLocalPort();
  const kubernetes: CertificateAccess = {
    server: `https://127.0.0.1:${port}`,
    caFile: files.certificate,
    certFile: files.certificate,
    keyFile: files.key,
  };
  const server = new Program(launch.path, flagsOf(launch, files, port), { GOMEMLIMIT: GO_MEMORY_LIMIT });
  try {
    await server.register(launch.workDir, 'kube-apiserver');
    await waitUntilServing(server, kubernetes, launch, signal);
    return await use(kubernetes);
  } catch (error) {
    server.throwIfInterrupted();
    throw error;
  } finally {
    await server.kill();
    await closeApiServerConnectionPool(kubernetes);
  }
}

const flagsOf = (
  { workDir, serviceCidr, etcdPrefix = '/registry' }: Launch,
  files: ApiServerFiles,
  port: number,
): string[] => [
  '--bind-address=127.0.0.1',
  '--advertise-address=127.0.0.1',
  `--secure-port=${port}`,
  `--tls-cert-file=${files.certificate}`,
  `--tls-private-key-file=${files.key}`,
  `--client-ca-file=${files.certificate}`,
  '--anonymous-auth=false',
  // Only one certificate authenticates. RBAC would rewrite the backup's default roles at startup.
  '--authorization-mode=AlwaysAllow',
  // With a key of its own, the API server rejects the tokens of the backed-up cluster.
  '--service-account-issuer=https://backup.invalid',
  `--service-account-key-file=${files.key}`,
  `--service-account-signing-key-file=${files.key}`,
  `--service-cluster-ip-range=${serviceCidr}`,
  `--etcd-servers=unix://${scratchEtcdSocket(workDir)}`,
  `--etcd-prefix=${etcdPrefix}`,
  '--etcd-compaction-interval=0',
  `--egress-selector-config-file=${files.egress}`,
  '--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook,ValidatingAdmissionPolicy',
  '--endpoint-reconciler-type=none',
  '--enable-priority-and-fairness=false',
  '--watch-cache=false',
  '--profiling=false',
  ...(files.encryption === undefined ? [] : [`--encryption-provider-config=${files.encryption}`]),
];

/**
 * Sends all connections to webhooks, aggregated APIs and kubelets to a socket that does not exist. The backup holds
 * their real addresses, and a border can reach them.
 */
const egressConfiguration = (workDir: string): object => ({
  apiVersion: 'apiserver.k8s.io/v1beta1',
  kind: 'EgressSelectorConfiguration',
  egressSelections: ['cluster', 'controlplane'].map((name) => ({
    name,
    connection: {
      proxyProtocol: 'HTTPConnect',
      transport: { uds: { udsName: `${workDir}/no-egress.sock` } },
    },
  })),
});

interface ApiServerFiles {
  readonly certificate: string;
  readonly key: string;
  readonly egress: string;
  readonly encryption: string | undefined;
}

async function writeFiles({ workDir, encryptionConfiguration }: Launch): Promise<ApiServerFiles> {
  const write = async (name: string, text: string): Promise<string> => {
    await writeFile(join(workDir, name), text, { mode: 0o600 });
    return join(workDir, name);
  };
  const { privateKey } = await promisify(generateKeyPair)('rsa', { modulusLength: 2048 });
  return {
    certificate: await write('api.crt', selfSignedCertificate(privateKey)),
    key: await write('api.key', x509.privateKeyPem(privateKey)),
    egress: await write('egress.json', JSON.stringify(egressConfiguration(workDir))),
    encryption: encryptionConfiguration && (await write('encryption.json', encryptionConfiguration)),
  };
}

/** One certificate serves as the CA, the server and the client, because only this process has its key. */
function selfSignedCertificate(key: KeyObject): string {
  const contents = {
    subject: x509.distinguishedName('zonewright:backup-reader', ['system:masters']),
    serial: newSerial(),
    ...validity(backdatedNotBefore(new Date()), 7),
    extensions: [
      x509.basicConstraints('ca'),
      x509.keyUsage('keyCertSign', 'digitalSignature', 'keyEncipherment'),
      x509.extendedKeyUsage('server', 'client'),
      x509.subjectAltName(x509.ipAddress('127.0.0.1')),
    ],
  };
  return x509.signCertificate(contents, key);
}

/** Its failures say nothing certain about the backup, so none of them is a `SnapshotRejected`. */
async function waitUntilServing(
  server: Program,
  kubernetes: CertificateAccess,
  { waitFor: path, startTimeoutMs = START_TIMEOUT_MS }: Launch,
  signal: AbortSignal,
): Promise<void> {
  const deadline = Date.now() + startTimeoutMs;
  let problem = '';
  while (Date.now() < deadline) {
    if (server.hasEnded) {
      await server.ended;
      const line = server.lastErrorLine();
      // Another process can take the port before the API server binds it.
      const type = /address already in use/.test(line) ? 'CloudUnavailable' : 'GateFailed';
      throw new ZonewrightError(type, `Cannot start an API server on the backup: ${line}`);
    }
    try {
      const { status, body } = await sendApiServerGetRequest(kubernetes, path, signal);
      if (status === 200) return;
      problem = body.match(/^\[-\].*/gm)?.join('; ') ?? `status ${status}`;
    } catch (error) {
      problem = (error as Error).message;
    }
    await sleep(100, undefined, { signal });
  }
  throw new ZonewrightError(
    'GateFailed',
    `Cannot start an API server on the backup: it is not ready after ${startTimeoutMs / 1000} s: ${problem.slice(0, 500)}`,
  );
}
