/** Keeps a zone's public service account keys in the key set that IAM reads. Other zones write the same object. */
import { createHash, X509Certificate, type KeyObject } from 'node:crypto';
import type { S3Client } from '@aws-sdk/client-s3';
import { z } from 'zod';
import { ISSUER_KEYS_KEY, tokenIssuerBucket } from '../../domain/aws/token-issuer.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { parse } from '../../domain/input/parse.ts';
import { SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { certificatesOfBundle } from '../../domain/pki/keyset.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { certificateAuthoritiesFolder } from '../../domain/zone/steps/access-steps.ts';
import { ISSUER_KEYS_STEP } from '../../domain/zone/steps/outside-steps.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import { missingComponentsField } from '../cloud/aws/tags.ts';
import { assertMayMutate } from '../cloud/mutation-guard.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { parseObjectJson, readObject, writeIfUnchanged } from '../cloud/store/objects.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { caObjectNames } from './authority-store.ts';

/** `zone` names a key's owner. RFC 7517 has readers ignore members that they do not know. */
const keySetSchema = z.object({
  keys: z.array(z.looseObject({ kid: z.string(), zone: z.string().optional() })),
});
type Keys = z.output<typeof keySetSchema>['keys'];

interface ZoneInStore {
  readonly bucket: string;
  readonly zone: string;
}

export const issuerKeysHandler = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket }: StoreSettings,
): ResourceHandler<PlanOf<'issuer-keys'>, RefOf<'issuer-keys'>> => ({
  async describe({ zone }, { signal }) {
    const { own } = await readKeySet(s3, { bucket, zone }, signal);
    if (own.length === 0) return [];
    const lacks = (await currentKeys(s3, { bucket, zone }, signal))
      .filter(({ kid }) => !own.some((key) => key.kid === kid))
      .map(({ kid }) => `key ${kid}`);
    return [{ ref: { id: zone }, owned: true, attempt: 0, mismatch: [], ...missingComponentsField(lacks) }];
  },

  create: ({ zone }, { signal }) => publishIssuerKeys(s3, { bucket, zone }, signal),

  /** Replaces the keys that a lost zone of the same name has left. */
  complete: (_ref, { zone }, { signal }) => publishIssuerKeys(s3, { bucket, zone }, signal),

  async remove({ id: zone }, _plan, { signal }) {
    const { name, etag, own, others } = await readKeySet(s3, { bucket, zone }, signal);
    if (own.length === 0) return;
    await assertMayMutate('PutObject', manifestKey(zone));
    await writeIfUnchanged(s3, name, { keys: others }, etag);
  },

  async leftovers(scope, { signal }) {
    if ('operation' in scope || !('zone' in scope)) return [];
    const { zone } = scope;
    try {
      const { own } = await readKeySet(s3, { bucket, zone }, signal);
      return own.length === 0 ? [] : [{ id: zone, ref: { id: zone }, zone }];
    } catch (error) {
      // An issuer's key set is public and in this region, so these errors mean that the zone store has no issuer.
      if (['AccessDenied', 'PermanentRedirect'].includes(cloudErrorCode(error))) return [];
      throw error;
    }
  },
});

/** Publishes the keys that the zone's API servers accept: one, or two during a rotation. */
export async function publishIssuerKeys(
  s3: S3Client,
  place: ZoneInStore,
  signal: AbortSignal,
): Promise<RefOf<'issuer-keys'>> {
  const { bucket, zone } = place;
  const refusal = (why: string): ZonewrightError =>
    new ZonewrightError('GateFailed', `Cannot publish the service account key of zone "${zone}": ${why}`);
  const { manifest } = await readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal);
  if (manifest.facts?.drill) throw refusal('the temporary zone of a drill gets no AWS roles');
  if (!manifest.made.some(({ step }) => step === ISSUER_KEYS_STEP)) throw refusal('it has no "awsRoles"');
  // Read the key set before the keys. If a later phase of a rotation overtakes this attempt, the stale ETag fails the write.
  const { name, etag, own, others } = await readKeySet(s3, place, signal);
  if (etag === undefined) throw refusal('there is no token issuer; run "zonewright aws issuer"');
  const keys = await currentKeys(s3, place, signal);
  if (keys.length === 0) throw refusal('the zone store does not have it');
  if (isEqualJson(own, keys)) return { id: zone };
  await assertMayMutate('PutObject', manifestKey(zone));
  await writeIfUnchanged(s3, name, { keys: [...others, ...keys] }, etag);
  return { id: zone };
}

async function readKeySet(s3: S3Client, { bucket, zone }: ZoneInStore, signal: AbortSignal) {
  const name = { bucket: tokenIssuerBucket(bucket), key: ISSUER_KEYS_KEY };
  // Only "zonewright aws issuer" creates this bucket.
  const object = await undefinedIfNotFound(readObject(s3, name, signal));
  const keys = object
    ? parse(keySetSchema, parseObjectJson(object.text, name), `${name.bucket}/${name.key}`).keys
    : [];
  return {
    name,
    etag: object?.etag,
    own: keys.filter((key) => key.zone === zone),
    others: keys.filter((key) => key.zone !== zone),
  };
}

async function currentKeys(s3: S3Client, { bucket, zone }: ZoneInStore, signal: AbortSignal): Promise<Keys> {
  const prefix = certificateAuthoritiesFolder({ facts: { storePrefix: '' }, zone });
  const bundle = await readObject(
    s3,
    caObjectNames({ bucket, prefix, profile: SERVICE_ACCOUNT_KEY.id }).certificate,
    signal,
  );
  return certificatesOfBundle(bundle?.text ?? '').map((pem) => ({
    ...jsonWebKeyOf(new X509Certificate(pem).publicKey),
    zone,
  }));
}

/** A key as the API server lists it, with the id that it puts into tokens. */
export const jsonWebKeyOf = (key: KeyObject): Keys[number] => ({
  ...key.export({ format: 'jwk' }),
  kid: createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('base64url'),
  use: 'sig',
  alg: 'RS256',
});
