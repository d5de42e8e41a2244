/** Secrets in the zone store. The client seals (encrypts) values with KMS before upload and never decrypts them. */
import { randomBytes } from 'node:crypto';
import pMap from 'p-map';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { loadKmsSdk, type AwsClients, withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import {
  deleteObject,
  listObjects,
  readDocument,
  readTextWithEtag,
  writeTextIfUnchanged,
} from '../../connections/zone-store.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { parseStoredJsonText, type OnUnreadable } from '../../domain/store/formats.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import {
  SECRETS_FOLDER,
  secretKey,
  secretEncryptionContext,
  secretNamesInKeys,
  storedSecretSchema,
  withSecretVersion,
  type SecretVersionsByName,
  type SecretVersion,
  type StoredSecret,
} from '../../domain/services/state/secret-versions.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { readZoneStates } from '../zones/zone-state.ts';

export const listSecretNames = (context: ZonewrightContext): Promise<string[]> =>
  withAws(context, async (aws) => {
    const objects = await listObjects(aws, context.store.bucket, SECRETS_FOLDER);
    return secretNamesInKeys(objects.map(({ key }) => key));
  });

/** Reads stored secrets by name. Secrets that do not exist are absent from the result. */
export const readSecrets = (
  context: ZonewrightContext,
  names: readonly string[],
  onUnreadable?: OnUnreadable,
): Promise<Readonly<Record<string, StoredSecret>>> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const read = async (name: string) => {
      const reading = readDocument(aws, { bucket, key: secretKey(name) }, storedSecretSchema, 'secret');
      const stored = await skipUnreadable(reading, onUnreadable);
      return stored === undefined ? [] : [[name, stored] as const];
    };
    return Object.fromEntries((await pMap(names, read, BOUNDED_CONCURRENCY)).flat());
  });

/**
 * Lists the stored versions of the named secrets. If one of them does not exist, lists all secrets instead, so that the
 * error can suggest a similar name.
 */
export async function listSecretVersions(
  context: ZonewrightContext,
  names: readonly string[],
): Promise<SecretVersionsByName> {
  const wanted = await readSecrets(context, names);
  const all =
    Object.keys(wanted).length === names.length
      ? wanted
      : await readSecrets(context, await listSecretNames(context));
  return Object.fromEntries(
    Object.entries(all).map(([name, { values }]) => [name, values.map(({ version }) => version)]),
  );
}

/** Encrypts a value with KMS and stores it as the secret's latest version. */
export const setSecret = (
  context: ZonewrightContext,
  name: string,
  value: Uint8Array,
  setBy: string,
): Promise<SecretVersion> =>
  withAws(context, async (aws) => {
    const object = { bucket: context.store.bucket, key: secretKey(name) };
    const sealed = await encryptWithKms(aws, value, secretEncryptionContext(object.bucket, name));
    const set = { version: randomBytes(6).toString('hex'), setAt: new Date().toISOString(), setBy };
    for (;;) {
      const current = await readTextWithEtag(aws, object.bucket, object.key);
      const before =
        current && parseStoredJsonText(storedSecretSchema, current.text, `secret "${object.key}"`);
      const inUse = await versionsInUse(context, name);
      const next = JSON.stringify(withSecretVersion(before, { ...set, sealed }, inUse));
      // Retry on a concurrent write, so that both versions are kept.
      if (await writeTextIfUnchanged(aws, object, next, current?.etag)) return set;
    }
  });

/** The versions of a secret that services in active zones may be using. */
async function versionsInUse(context: ZonewrightContext, name: string): Promise<ReadonlySet<string>> {
  const services = (await readZoneStates(context)).flatMap(({ recorded }) => Object.values(recorded));
  const secrets = services.flatMap(secretsOf).filter((one) => one.name === name);
  return new Set(secrets.flatMap(({ version }) => version ?? []));
}

/** Permanently deletes a secret and all its versions. */
export const removeSecret = (context: ZonewrightContext, name: string): Promise<void> =>
  withAws(context, (aws) => deleteObject(aws, context.store.bucket, secretKey(name)));

/** Encrypts up to 4,096 bytes with the account's KMS key, using `place` as the encryption context. */
export async function encryptWithKms(
  { kms }: Pick<AwsClients, 'kms'>,
  Plaintext: Uint8Array,
  place: string,
): Promise<string> {
  const { EncryptCommand, NotFoundException } = loadKmsSdk();
  try {
    const command = new EncryptCommand({
      KeyId: SECRETS_KMS_KEY_ALIAS,
      Plaintext,
      EncryptionContext: { place },
    });
    const { CiphertextBlob = new Uint8Array() } = await kms.send(command);
    return Buffer.from(CiphertextBlob).toString('base64');
  } catch (cause) {
    if (!(cause instanceof NotFoundException)) throw cause;
    throw new ClientError(
      'refused',
      `Cannot encrypt a secret: the account has no KMS key "${SECRETS_KMS_KEY_ALIAS}" yet`,
      {
        cause,
        expectation: 'the key to exist; run "zonewright aws setup", or first create a zone without secrets',
      },
    );
  }
}
