/** Signs the stored requests of a machine that has joined, for a renewal or a rotation. */
import { z } from 'zod';
import { rotationOrderSchema, type RotationOrder } from '../../domain/pki/rotation.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { FORMAT_METADATA, parseStoredDocument } from '../../domain/store/formats.ts';
import type { ManifestEntry, ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putObject, type StoredObject } from '../cloud/store/objects.ts';
import { machineStoreKeys, readExistingCsrs, signMachineCsrs } from './machine-document.ts';
import { sealSecretsKeys } from './machine-secrets-key.ts';
import {
  serviceCertificateProfiles,
  servicesPlacedOnMachine,
  type PlacedService,
} from './placed-services.ts';
import { verifyMachineIdentity } from './verify-machine.ts';

export interface MachineToSign {
  readonly manifest: ZoneManifest;
  /** The manifest entry of the machine's certificates. */
  readonly entry: ManifestEntry;
  /** The machine's current certificates. The write fails if they have changed, as they do in each rotation phase. */
  readonly object: StoredObject;
  /** Default: the order that the machine has, which it may not have read yet. */
  readonly order?: RotationOrder;
}

/** Verifies the machine's identity and its services, and replaces its certificates in the zone store. */
export async function signMachineAgain(
  clients: Pick<WorkerAwsClients, 'ec2' | 's3' | 'kms'>,
  { manifest, entry, object, order = orderIn(object.text) }: MachineToSign,
  signal: AbortSignal,
): Promise<{ plan: PlanOf<'machine-certificates'>; services: readonly PlacedService[] }> {
  const plan = parseStoredDocument(machineCertificates.plan, entry.plan, `the plan of step "${entry.step}"`);
  const { zone, operation = '' } = manifest;
  await verifyMachineIdentity(clients, plan, { ...entry.owner, zone, operation }, signal);
  const services = await servicesPlacedOnMachine(clients.s3, zone, plan, signal);
  const requests = await readExistingCsrs(clients, plan, serviceCertificateProfiles(plan, services), signal);
  const document = await signMachineCsrs(clients, manifest.spec, plan, requests, signal);
  const secretsKeys = order?.targets.includes('secrets-encryption')
    ? await sealSecretsKeys(clients, manifest, plan, requests, signal)
    : undefined;
  await putObject(
    clients.s3,
    { bucket: plan.bucket, key: machineStoreKeys(plan).certificates },
    JSON.stringify({ ...document, rotation: order, secretsKeys }),
    { ifMatch: object.etag },
    { signal, tags: object.tags, metadata: FORMAT_METADATA },
  );
  return { plan, services };
}

/** Finds the rotation order in a machine's certificates. The machine can write that document, so it may be anything. */
export function orderIn(text: string): RotationOrder | undefined {
  try {
    return z.object({ rotation: rotationOrderSchema }).parse(JSON.parse(text)).rotation;
  } catch {
    return undefined;
  }
}
