import { FORMAT_METADATA, parseStoredJsonText } from '../../domain/store/formats.ts';
import {
  AUTHORITY_IDS,
  authorityProfile,
  SERVICE_ACCOUNT_KEY,
  SERVICES_AUTHORITY,
  type AuthorityId,
} from '../../domain/pki/authorities.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../domain/pki/secrets-encryption.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { caObjectNames, encryptionContextOf, readStoredCa, sealedKeySchema } from './authority-store.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  attemptThatWroteObject,
  deleteS3ObjectVersion,
  ownsObject,
  putObject,
  listObjectVersions,
} from '../cloud/store/objects.ts';
import { listObjectsInSweepScope } from '../cloud/store/owned-objects.ts';
import { encryptWithKmsDataKey, sealCreatingFirstKey } from '../cloud/store/sealing.ts';
import { toLeftoverResource } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import { createSelfSignedCa } from './authority.ts';
import { parseCertificate, type KeyPair } from './certificate.ts';
import type { StoreSettings } from '../store/document-handler.ts';

type Plan = PlanOf<'authority'>;
type Ref = RefOf<'authority'>;

/**
 * Handler for certificate authorities. The encrypted key and the certificate are written as one object; `complete`
 * then copies the certificate to a separate, readable object. A certificate without its key is rejected, because a
 * new key would break everything that trusts the old one.
 */
export const authorityHandler = (
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { bucket }: StoreSettings,
): ResourceHandler<Plan, Ref> => ({
  async describe(plan, { owner, signal }) {
    const { certificate, sealedKey } = await readStoredCa(s3, plan, signal);
    const object = sealedKey ?? certificate;
    if (!object) return [];
    const pem = sealedKey ? certificateIn(sealedKey.text, plan) : object.text;
    const mismatch = [
      ...(sealedKey ? [] : ['its certificate exists, its key does not']),
      ...(certificate && !certificate.text.includes(pem) ? ['its certificate does not match its key'] : []),
    ];
    return [
      {
        ref: refOf(plan, pem),
        owned: ownsObject(owner, object),
        attempt: attemptThatWroteObject(object),
        mismatch,
      },
    ];
  },

  async create(plan, { tags, signal }) {
    const pair = await createKeyPairFor(plan);
    const name = caObjectNames(plan).sealedKey;
    const seal = () => encryptWithKmsDataKey(kms, pair.keyPem, encryptionContextOf(name), signal);
    const content = {
      certificate: pair.certificatePem,
      key: await sealCreatingFirstKey({ s3, kms }, plan.bucket, seal, signal),
    };
    await putObject(
      s3,
      name,
      JSON.stringify(content),
      { ifNew: true },
      { tags, signal, metadata: FORMAT_METADATA },
    );
    return refOf(plan, pair.certificatePem);
  },

  async complete(ref, plan, { tags, signal }) {
    const { certificate, sealedKey } = await readStoredCa(s3, plan, signal);
    if (certificate || !sealedKey) return ref;
    const name = caObjectNames(plan).certificate;
    const options = { tags, signal, contentType: 'application/x-pem-file' };
    try {
      await putObject(s3, name, certificateIn(sealedKey.text, plan), { ifNew: true }, options);
    } catch (error) {
      if (!isAlreadyExists(error)) throw error;
    }
    return ref;
  },

  /** Deletes the certificate before the key, so a retry after a crash still finds a valid CA to delete. */
  async remove(ref, plan, { signal }) {
    const from = plan?.bucket ?? bucket;
    const folder = folderOf(ref.id);
    const versions = await listObjectVersions(s3, from, folder, signal);
    for (const { key, versionId } of versions.toSorted((a, b) => a.key.localeCompare(b.key))) {
      await deleteS3ObjectVersion(s3, { bucket: from, key }, versionId, signal);
    }
  },

  async leftovers(scope, { signal }) {
    const prefix = 'zone' in scope ? `zones/${scope.zone}/` : 'zones/';
    const isAuthority = (key: string) => /\/pki\/[^/]+\/(certificate\.pem|key\.sealed)$/.test(key);
    const mine = await listObjectsInSweepScope(s3, bucket, prefix, isAuthority, scope, signal);
    const folders = new Map(mine.map(({ key, tags }) => [folderOf(key), tags]));
    return [...folders].map(([folder, tags]) =>
      toLeftoverResource({ id: `${folder}certificate.pem`, fingerprint: '' }, tags),
    );
  },
});

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf('/') + 1);

const refOf = (plan: Plan, pem: string): Ref => ({
  id: caObjectNames(plan).certificate.key,
  fingerprint: parseCertificate(pem).fingerprint,
});

const certificateIn = (text: string, plan: Plan): string =>
  parseStoredJsonText(sealedKeySchema, text, caObjectNames(plan).sealedKey.key).certificate;

/** Creates a CA's first or next key. All have the same subject; a certificate names its issuer by key identifier. */
export function createKeyPairFor(plan: Plan): Promise<KeyPair> {
  const { commonName, organization, lifetimeDays } = profileOf(plan);
  return createSelfSignedCa({ commonName, organization }, lifetimeDays);
}

function profileOf({ profile, zone }: Plan) {
  const known: readonly string[] = [...AUTHORITY_IDS, SERVICES_AUTHORITY];
  const isAuthority = (id: string): id is AuthorityId => known.includes(id);
  if (isAuthority(profile)) return authorityProfile(profile, zone);
  const keys: readonly string[] = [SERVICE_ACCOUNT_KEY.id, SECRETS_ENCRYPTION_KEY.id];
  if (keys.includes(profile)) return { ...authorityProfile('kubernetes', zone), commonName: profile };
  throw new ZonewrightError(
    'CloudRefused',
    `Cannot create CA "${profile}": expected one of ${[...known, ...keys].join(', ')}`,
  );
}
