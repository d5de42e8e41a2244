/**
 * Background loops of the `pki` worker, which signs certificates. Machines put signing requests in the zone store to renew
 * their certificates, and to get the certificates and secrets of services newly placed on them. No operation is needed,
 * since a machine's identity does not change. That identity and the machine's services are verified for each request.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WorkerAwsClients } from '../activities/cloud/aws/clients.ts';
import { readManifestOrThrow } from '../activities/cloud/store/zone-manifests.ts';
import { readObject } from '../activities/cloud/store/objects.ts';
import { isLostWriteRace } from '../domain/store/conditional-writes.ts';
import { deliverMetricGateSecrets } from '../activities/pki/gate-secrets.ts';
import { signMachineAgain } from '../activities/pki/machine-renewal.ts';
import { secretsForMachine } from '../activities/pki/placed-services.ts';
import { deleteUnusedOAuth2Clients } from '../activities/pki/oauth2-clients.ts';
import { deliverResourceSecrets } from '../activities/pki/resource-secrets.ts';
import { deliverSecrets } from '../activities/pki/service-secrets.ts';
import { listObjects } from '../connections/zone-store.ts';
import { ZonewrightError } from '../domain/errors.ts';
import { TAG_PREFIX } from '../domain/resources/resource.ts';
import { manifestKey } from '../domain/zone/state/zone-manifest.ts';
import { writeLog } from './log.ts';
import { StandbyLists } from './standby-lists.ts';

type Signer = Pick<WorkerAwsClients, 'ec2' | 's3' | 'kms'>;

/**
 * Interval between polls for signing requests; a service's first instance on a node waits this long. Each poll lists
 * `machines/`, at about 60 cents a month per thousand objects. Requests come in bursts, so polling speeds up after one.
 */
const PAUSE_MS = 20_000;
const BUSY_PAUSE_MS = 2_000;
const BUSY_MS = 60_000;
const STANDBY_PAUSE_MS = 30_000;
const CLEANUP_PAUSE_MS = 60_000;

export interface RenewalResult {
  /** How many machines got certificates. */
  readonly signed: number;
  /** The refused requests, with reasons. */
  readonly problems: readonly string[];
}

/** Signs machines' certificate requests until `signal` aborts. A refused request is logged once and blocks no others. */
export async function runCertificateRenewalLoop(
  clients: Signer,
  bucket: string,
  signal: AbortSignal,
): Promise<void> {
  const logRefused = problemLogger('cannot renew certificates');
  let busyUntil = 0;
  while (!signal.aborted) {
    const { signed, problems } = await signCertificateRenewalRequests(clients, bucket, signal).catch(
      (error: unknown) => ({
        signed: 0,
        problems: [String(error)],
      }),
    );
    if (signal.aborted) return;
    logRefused(problems);
    if (signed > 0) busyUntil = Date.now() + BUSY_MS;
    const pause = Date.now() < busyUntil ? BUSY_PAUSE_MS : PAUSE_MS;
    await sleep(pause, undefined, { signal }).catch(() => undefined);
  }
}

/**
 * Deletes the OAuth 2.0 clients of removed services. A separate loop, so that a slow provider delays no certificate.
 */
export async function runOAuthCleanupLoop(
  clients: Signer,
  bucket: string,
  signal: AbortSignal,
): Promise<void> {
  const logProblems = problemLogger('cannot remove an OAuth 2.0 client');
  while (!signal.aborted) {
    const problems = await deleteUnusedOAuth2Clients(clients, bucket, signal).catch((error: unknown) => [
      String(error),
    ]);
    if (!signal.aborted) logProblems(problems);
    await sleep(CLEANUP_PAUSE_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Tells worker nodes which secrets and credentials to request in advance. */
export async function runStandbyListLoop(
  clients: Signer,
  bucket: string,
  signal: AbortSignal,
): Promise<void> {
  const logProblems = problemLogger('cannot update the standby lists of worker nodes');
  const lists = new StandbyLists(clients, bucket);
  while (!signal.aborted) {
    const problems = await lists.update(signal).catch((error: unknown) => [String(error)]);
    if (!signal.aborted) logProblems(problems);
    await sleep(STANDBY_PAUSE_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Returns a logger that reports each problem only when it first appears. */
export function problemLogger(message: string): (problems: readonly string[]) => void {
  let logged: readonly string[] = [];
  return (problems) => {
    for (const error of problems) if (!logged.includes(error)) writeLog({ level: 'WARN', message, error });
    logged = problems;
  };
}

/** Signs the requests that are newer than their machine's certificates. */
export async function signCertificateRenewalRequests(
  clients: Signer,
  bucket: string,
  signal: AbortSignal,
): Promise<RenewalResult> {
  const objects = await listObjects(clients, bucket, 'machines/');
  const askedAt = new Map<string, Date>();
  for (const { key, modifiedAt } of objects) {
    const [, folder] = /^(.+\/)csr\/[^/]+\.pem$/.exec(key) ?? [];
    if (folder !== undefined && modifiedAt > (askedAt.get(folder) ?? 0)) askedAt.set(folder, modifiedAt);
  }
  let signed = 0;
  const problems: string[] = [];
  for (const { key, modifiedAt } of objects) {
    const [, folder = ''] = /^(.+\/)certificates\.json$/.exec(key) ?? [];
    if ((askedAt.get(folder) ?? 0) <= modifiedAt) continue;
    try {
      await renew(clients, { bucket, key }, signal);
      signed += 1;
    } catch (error) {
      // A write conflict means that another worker signed first.
      if (!isLostWriteRace(error)) problems.push(`"${key}": ${(error as Error).message}`);
    }
  }
  return { signed, problems };
}

async function renew(
  clients: Signer,
  name: { readonly bucket: string; readonly key: string },
  signal: AbortSignal,
): Promise<void> {
  const object = await readObject(clients.s3, name, signal);
  // The machine can write this tag too, so it is checked against the zone's manifest.
  const zone = object?.tags[`${TAG_PREFIX}zone`] ?? '';
  const { bucket, key } = name;
  const { manifest } = await readManifestOrThrow(clients.s3, { bucket, key: manifestKey(zone) }, signal);
  const entry = manifest.made.find(({ kind, ref }) => kind === 'machine-certificates' && ref?.id === key);
  if (object === undefined || entry === undefined)
    throw new ZonewrightError(
      'ForeignResource',
      `the certificates file is not in the manifest of zone "${zone}"`,
    );
  const { plan, services } = await signMachineAgain(clients, { manifest, entry, object }, signal);
  await deliverSecrets(clients, plan, secretsForMachine(manifest, plan, services), signal)
    .finally(() => deliverMetricGateSecrets(clients, manifest.zone, plan, signal))
    .finally(() => deliverResourceSecrets(clients, manifest, plan, signal));
}
