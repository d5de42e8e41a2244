import { machineCertificatesSchema, type MachineCertificates } from '../../domain/machine-config.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import {
  attemptThatWroteObject,
  deleteS3ObjectVersions,
  ownsObject,
  putObject,
  readObject,
  listObjectVersions,
  oldestVersionsFirst,
} from '../cloud/store/objects.ts';
import { listObjectsInSweepScope } from '../cloud/store/owned-objects.ts';
import { describeDifferences, toLeftoverResource } from '../cloud/aws/tags.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';
import { parseCertificate } from './certificate.ts';
import {
  readExistingCsrs,
  machineStoreKeys,
  machineCertificateProfiles,
  readInitialCsrs,
  signMachineCsrs,
} from './machine-document.ts';
import { deliverSecretsKey } from './machine-secrets-key.ts';
import { verifyMachineIdentity } from './verify-machine.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { retryWithinAttempt } from '../runtime/polling.ts';
import { NotYet } from '../../domain/errors.ts';
import { MINUTE } from '../../domain/durations.ts';

type Plan = PlanOf<'machine-certificates'>;
type Ref = RefOf<'machine-certificates'>;

/**
 * Handler that signs a machine's certificates and stores them as one document.
 * Signing is deterministic, so a retry writes the same document.
 */
export const machineCertificatesHandler = (
  clients: Pick<WorkerAwsClients, 'ec2' | 's3' | 'kms'>,
  { bucket, pollMs }: StoreSettings & Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<Plan, Ref> => ({
  async describe(plan, { owner, signal }) {
    const object = await readObject(clients.s3, resultName(plan), signal);
    if (!object) return [];
    const document = parseStoredJsonText(machineCertificatesSchema, object.text, resultName(plan).key);
    const planned = machineCertificateProfiles(plan).map(({ id }) => id);
    // Ignore service certificates in the same document, which are added and removed over time.
    const own = Object.keys(document.certificates).filter((id) => planned.includes(id));
    // A machine of the previous release may request fewer certificates.
    const requested = own.length < planned.length ? await readExistingCsrs(clients, plan, [], signal) : [];
    const expected = requested.length > 0 ? requested.map(({ profile }) => profile.id) : planned;
    return [
      {
        ref: refOf(plan, document),
        owned: ownsObject(owner, object),
        attempt: attemptThatWroteObject(object),
        mismatch: describeDifferences({ certificates: [own.toSorted(), expected.toSorted()] }),
      },
    ];
  },

  async create(plan, { owner, tags, signal }) {
    // Poll within this attempt, because a Temporal retry would also repeat the lookup of the certificates.
    const requests = await retryWithinAttempt(() => readInitialCsrs(clients, plan, { pollMs, signal }), {
      isWaitedFor: (error) => error instanceof NotYet,
      pauseMs: pollMs,
      attemptMs: Math.min(10 * pollMs, 5_000),
      youngMs: 2 * MINUTE,
    });
    // Sign only for the holder of the zone lock, and only after verifying the machine's identity.
    await assertMayMutate('a signature', `${plan.authorities}/`);
    const manifest = await verifyMachineIdentity(clients, plan, owner, signal);
    await deliverSecretsKey(clients, manifest, plan, requests, signal);
    const document = await signMachineCsrs(clients, manifest.spec, plan, requests, signal);
    await putObject(
      clients.s3,
      resultName(plan),
      JSON.stringify(document),
      { ifNew: true },
      { tags, signal, metadata: FORMAT_METADATA },
    );
    return refOf(plan, document);
  },

  /** Deletes the machine's certificates, CSRs and secrets. Its reports and logs are kept for troubleshooting. */
  async remove(ref, plan, { signal }) {
    const from = plan?.bucket ?? bucket;
    const folder = ref.id.slice(0, ref.id.lastIndexOf('/') + 1);
    const versions = oldestVersionsFirst(await listObjectVersions(clients.s3, from, folder, signal));
    const below = ['secrets/', 'csr/'].flatMap((name) =>
      versions.filter(({ key }) => key.startsWith(folder + name)),
    );
    await deleteS3ObjectVersions(clients.s3, from, below, signal);
    // Deleted last, because a retry uses this document to detect unfinished work.
    await deleteS3ObjectVersions(
      clients.s3,
      from,
      versions.filter(({ key }) => key === ref.id),
      signal,
    );
  },

  async leftovers(scope, { signal }) {
    const isResult = (key: string) => key.endsWith('/certificates.json');
    const mine = await listObjectsInSweepScope(clients.s3, bucket, 'machines/', isResult, scope, signal);
    return mine.map(({ key, tags }) => toLeftoverResource({ id: key, serials: [] }, tags));
  },
});

const resultName = (plan: Plan) => ({ bucket: plan.bucket, key: machineStoreKeys(plan).certificates });

const refOf = (plan: Plan, { certificates }: MachineCertificates): Ref => ({
  id: resultName(plan).key,
  serials: Object.values(certificates).map((pem) => parseCertificate(pem).serial),
});
