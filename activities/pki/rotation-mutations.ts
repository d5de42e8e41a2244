/** The `pki` worker's part of a rotation: it changes the stored keys, and tells machines to load them. */
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import {
  needsNextKey,
  trustedCertificates,
  withNextKey,
  withNextKeyActive,
  withoutPreviousKey,
} from '../../domain/pki/keyset.ts';
import { orderOf, type RotationOrder } from '../../domain/pki/rotation.ts';
import { storedKeyOf, type RotationPhase } from '../../domain/pki/rotation-names.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../domain/pki/secrets-encryption.ts';
import { authority } from '../../domain/resources/authority.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { FORMAT_METADATA, parseStoredDocument, parseStoredJsonText } from '../../domain/store/formats.ts';
import { manifestKey, type ManifestEntry, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { certificateAuthorityStepId } from '../../domain/zone/steps/access-steps.ts';
import { certificatesStep } from '../../domain/zone/steps/machine-steps.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import { isLostWriteRace } from '../../domain/store/conditional-writes.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { etagWriteCondition, putObject, readObject } from '../cloud/store/objects.ts';
import { encryptWithKmsDataKey } from '../cloud/store/sealing.ts';
import { parseJoinReport } from '../machine/join-report-queries.ts';
import { asActivity } from '../runtime/failures.ts';
import type { HandlerSettings } from '../runtime/handler-types.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { createKeyPairFor } from './authority-handler.ts';
import {
  caObjectNames,
  encryptionContextOf,
  readStoredCa,
  sealedKeySchema,
  type SealedKeyset,
} from './authority-store.ts';
import { parseCertificate } from './certificate.ts';
import { machineStoreKeys } from './machine-document.ts';
import { orderIn, signMachineAgain } from './machine-renewal.ts';
import { deriveSecretboxKey } from './secrets-encryption.ts';
import { publishIssuerKeys } from './issuer-keys-handler.ts';
import { ISSUER_KEYS_STEP } from '../../domain/zone/steps/outside-steps.ts';
import { mapWrites } from '../runtime/map-writes.ts';

type Clients = Pick<WorkerAwsClients, 'ec2' | 's3' | 'kms'>;

export interface RotationStep {
  readonly zone: string;
  /** The phase that the caller runs. A late attempt of an earlier phase is refused. */
  readonly step: string;
}

const signalOf = () => Context.current().cancellationSignal;

export const rotationMutations = (
  clients: Clients,
  { bucket, pollMs }: StoreSettings & Pick<HandlerSettings, 'pollMs'>,
) => ({
  /** Brings each rotated key to the current phase. Returns the fingerprint of each active key, by manifest step. */
  'pki.advance': asActivity(
    'change the stored keys',
    async (input: RotationStep): Promise<Record<string, string>> => {
      const readPhase = async () => (await readRotation(clients, bucket, input)).rotation.phase;
      const { manifest, rotation } = await readRotation(clients, bucket, input);
      const fingerprints: Record<string, string> = {};
      for (const id of rotation.targets.flatMap((target) => storedKeyOf(target) ?? [])) {
        const { step, plan } = entryOf(manifest, certificateAuthorityStepId(id));
        const location = parseStoredDocument(authority.plan, plan, `the plan of step "${step}"`);
        const { certificate } = await advanceKeyset(clients, location, readPhase).catch((error: unknown) => {
          if (!isLostWriteRace(error)) throw error;
          throw new NotYet(`retrying the change of "${step}": it was modified concurrently`, pollMs);
        });
        fingerprints[step] = parseCertificate(certificate).fingerprint;
      }
      const isPublished = manifest.made.some(({ step, ref }) => step === ISSUER_KEYS_STEP && ref);
      if (isPublished && rotation.targets.includes('service-account'))
        await publishIssuerKeys(clients.s3, { bucket, zone: input.zone }, signalOf());
      return fingerprints;
    },
  ),

  /** Signs the machines' certificates with the current keys, and waits until each machine has loaded them. */
  'pki.deliver': asActivity(
    'update the certificates of machines',
    async ({
      machines,
      ...input
    }: RotationStep & { readonly machines: readonly string[] }): Promise<void> => {
      const { manifest, rotation } = await readRotation(clients, bucket, input);
      const deliver = (machine: string) => deliverOrder(clients, manifest, machine, orderOf(rotation));
      const waiting = (await mapWrites(machines, deliver, BOUNDED_CONCURRENCY)).filter(
        (why) => why !== undefined,
      );
      if (waiting.length > 0) throw new NotYet(`waiting: ${waiting.slice(0, 5).join('; ')}`, pollMs);
    },
  ),
});

async function readRotation({ s3 }: Clients, bucket: string, { zone, step }: RotationStep) {
  const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signalOf());
  const { rotation } = manifest;
  if (rotation === undefined || orderOf(rotation).step !== step)
    throw new ZonewrightError(
      'Conflict',
      `Cannot run "${step}": zone "${zone}" is not in that rotation phase`,
    );
  return { manifest, rotation };
}

function entryOf({ zone, made }: ZoneManifest, step: string): ManifestEntry {
  const entry = made.find((one) => one.step === step);
  if (entry !== undefined) return entry;
  throw new ZonewrightError('Conflict', `Cannot find "${step}" in the manifest of zone "${zone}"`);
}

/** Writes the keyset, and then the public bundle. The active certificate is in the bundle before and after each write. */
async function advanceKeyset(
  clients: Clients,
  plan: PlanOf<'authority'>,
  readPhase: () => Promise<RotationPhase>,
): Promise<SealedKeyset> {
  const { s3 } = clients;
  const signal = signalOf();
  const names = caObjectNames(plan);
  const { certificate, sealedKey } = await readStoredCa(s3, plan, signal);
  if (sealedKey === undefined)
    throw new ZonewrightError('GateFailed', `Cannot rotate "${names.sealedKey.key}": it does not exist`);
  const before = parseStoredJsonText(sealedKeySchema, sealedKey.text, names.sealedKey.key);
  // The phase is read after the objects, so their ETags stop an attempt that a later phase has overtaken.
  const keyset = await keysetInPhase(clients, plan, before, await readPhase());
  // The tags stay those of the operation that created the key, which the manifest names as its owner.
  const options = { signal, tags: sealedKey.tags };
  if (JSON.stringify(keyset) !== JSON.stringify(before)) {
    const text = JSON.stringify(keyset);
    const condition = { ifMatch: sealedKey.etag };
    await putObject(s3, names.sealedKey, text, condition, { ...options, metadata: FORMAT_METADATA });
  }
  const bundle = trustedCertificates(keyset).join('');
  if (bundle !== certificate?.text)
    await putObject(s3, names.certificate, bundle, etagWriteCondition(certificate?.etag), {
      ...options,
      contentType: 'application/x-pem-file',
    });
  return keyset;
}

async function keysetInPhase(
  { kms }: Clients,
  plan: PlanOf<'authority'>,
  keyset: SealedKeyset,
  phase: RotationPhase,
): Promise<SealedKeyset> {
  const encrypts = plan.profile === SECRETS_ENCRYPTION_KEY.id;
  if (phase === 'use') return withNextKeyActive(keyset);
  if (phase === 'drop') return withoutPreviousKey(keyset, encrypts);
  if (!needsNextKey(keyset)) return keyset;
  const { certificatePem, keyPem } = await createKeyPairFor(plan);
  const place = encryptionContextOf(caObjectNames(plan).sealedKey);
  return withNextKey(keyset, {
    certificate: certificatePem,
    key: await encryptWithKmsDataKey(kms, keyPem, place, signalOf()),
    ...(encrypts && { name: deriveSecretboxKey(keyPem).name }),
  });
}

/** Gives a machine its order unless it has it. Returns what the machine still has to do, if anything. */
async function deliverOrder(
  clients: Clients,
  manifest: ZoneManifest,
  machine: string,
  order: RotationOrder,
): Promise<string | undefined> {
  const entry = entryOf(manifest, certificatesStep(machine));
  const plan = parseStoredDocument(machineCertificates.plan, entry.plan, `the plan of step "${entry.step}"`);
  const { bucket } = plan;
  const keys = machineStoreKeys(plan);
  const report = parseJoinReport(
    (await readObject(clients.s3, { bucket, key: keys.phase }, signalOf()))?.text,
  );
  if (report?.phase === 'ready' && report.software?.rotationStep === order.step) return undefined;
  const object = await readObject(clients.s3, { bucket, key: keys.certificates }, signalOf());
  if (object === undefined)
    throw new ZonewrightError('GateFailed', `Cannot update ${machine}: "${keys.certificates}" is missing`);
  // The renewal loop would also sign a machine's new keys, but up to a minute later.
  if (orderIn(object.text)?.step !== order.step || report?.phase === 'certificates')
    await signMachineAgain(clients, { manifest, entry, object, order }, signalOf()).catch(
      (error: unknown) => {
        if (!isAlreadyExists(error)) throw error;
      },
    );
  if (report === undefined || report.phase === 'ready')
    return `${machine} has not begun; if it is down, replace or remove it, and resume the rotation`;
  return `${machine} is at "${report.phase}"${report.detail ? ` (${report.detail.slice(0, 200)})` : ''}`;
}
