/**
 * Machines ask for new certificates long before theirs end, in the same place where they asked for the first, and for those
 * and the secrets of services that came to run on them. It takes no operation to give them: what a machine is does not change by it, and
 * is looked up again, as is what runs there.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clients } from '../activities/cloud/aws/clients.ts';
import { mustReadManifest } from '../activities/cloud/store/manifests.ts';
import { putObject, readObject } from '../activities/cloud/store/objects.ts';
import { isAlreadyThere } from '../activities/cloud/aws/errors.ts';
import { giveGateSecrets } from '../activities/pki/gate-secrets.ts';
import { existingRequests, signAll } from '../activities/pki/machine-document.ts';
import { mustBeMachine } from '../activities/pki/verify-machine.ts';
import { placedServices, profilesOfServices, secretsOn } from '../activities/pki/placed-services.ts';
import { forgetClients } from '../activities/pki/oauth2-clients.ts';
import { giveResourceSecrets } from '../activities/pki/resource-secrets.ts';
import { giveSecrets } from '../activities/pki/service-secrets.ts';
import { listObjects } from '../connections/zone-store.ts';
import { ZonewrightError } from '../domain/errors.ts';
import { FORMAT_METADATA, parseStored } from '../domain/store/formats.ts';
import { machineCertificates } from '../domain/resources/machine-certificates.ts';
import { TAG_PREFIX } from '../domain/resources/resource.ts';
import { manifestKey } from '../domain/zone/state/manifest.ts';
import { say } from './log.ts';

type Signer = Pick<Clients, 'ec2' | 's3' | 'kms'>;

/**
 * The first instance of a service on a node waits for this. A look lists all that machines have put, which costs as much as
 * some 60 cents a month for each thousand objects: who asks is seldom alone, so only then is there one after the other.
 */
const PAUSE_MS = 20_000;
const BUSY_PAUSE_MS = 2_000;
const BUSY_MS = 60_000;
const FORGET_MS = 60_000;

export interface Renewals {
  /** How many machines got certificates. */
  readonly signed: number;
  /** What was refused, and why. */
  readonly problems: readonly string[];
}

/** Looks for requests until told to stop. One that is refused is said once, and keeps no other. */
export async function keepRenewed(clients: Signer, bucket: string, signal: AbortSignal): Promise<void> {
  const refused = once('cannot renew certificates');
  let busyUntil = 0;
  while (!signal.aborted) {
    const { signed, problems } = await signRenewals(clients, bucket, signal).catch((error: unknown) => ({
      signed: 0,
      problems: [String(error)],
    }));
    if (signal.aborted) return;
    refused(problems);
    if (signed > 0) busyUntil = Date.now() + BUSY_MS;
    const pause = Date.now() < busyUntil ? BUSY_PAUSE_MS : PAUSE_MS;
    await sleep(pause, undefined, { signal }).catch(() => undefined);
  }
}

/** Removes OAuth 2.0 clients whose services are gone, until told to stop; whoever needs certificates waits for no provider. */
export async function keepClientsForgotten(
  clients: Signer,
  bucket: string,
  signal: AbortSignal,
): Promise<void> {
  const left = once('cannot remove an OAuth 2.0 client');
  while (!signal.aborted) {
    const problems = await forgetClients(clients, bucket, signal).catch((error: unknown) => [String(error)]);
    if (!signal.aborted) left(problems);
    await sleep(FORGET_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Says each problem when it is met first. */
function once(message: string): (problems: readonly string[]) => void {
  let said: readonly string[] = [];
  return (problems) => {
    for (const error of problems) if (!said.includes(error)) say({ level: 'WARN', message, error });
    said = problems;
  };
}

/** Signs what machines have asked for since they got their certificates. */
export async function signRenewals(clients: Signer, bucket: string, signal: AbortSignal): Promise<Renewals> {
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
      // Another worker was quicker.
      if (!isAlreadyThere(error)) problems.push(`"${key}": ${(error as Error).message}`);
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
  // The machine can write it, too: its zone's manifest says whether it is so.
  const zone = object?.tags[`${TAG_PREFIX}zone`] ?? '';
  const { bucket, key } = name;
  const { manifest } = await mustReadManifest(clients.s3, { bucket, key: manifestKey(zone) }, signal);
  const entry = manifest.made.find(({ kind, ref }) => kind === 'machine-certificates' && ref?.id === key);
  if (object === undefined || entry === undefined)
    throw new ZonewrightError('ForeignResource', `the manifest of zone "${zone}" does not know it`);
  const plan = parseStored(machineCertificates.plan, entry.plan, `the plan of step "${entry.step}"`);
  const { operation = '' } = manifest;
  await mustBeMachine(clients, plan, { ...entry.owner, zone: manifest.zone, operation }, signal);
  const services = await placedServices(clients.s3, manifest.zone, plan, signal);
  const profiles = profilesOfServices(plan, services);
  const requests = await existingRequests(clients, plan, profiles, signal);
  const document = JSON.stringify(await signAll(clients, plan, requests, signal));
  await putObject(
    clients.s3,
    name,
    document,
    { ifMatch: object.etag },
    { signal, tags: object.tags, metadata: FORMAT_METADATA },
  );
  await giveSecrets(clients, plan, secretsOn(manifest, plan, services), signal)
    .finally(() => giveGateSecrets(clients, manifest.zone, plan, signal))
    .finally(() => giveResourceSecrets(clients, manifest, plan, signal));
}
