/** Secrets in the zone store. Their values are sealed before they leave this computer, and never come back to it. */
import { randomBytes } from 'node:crypto';
import pMap from 'p-map';
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { loadKms, type AwsClients, withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import {
  deleteObject,
  listObjects,
  readDocument,
  readSeen,
  writeOver,
} from '../../connections/zone-store.ts';
import { readStored, skipUnreadable, type OnUnreadable } from '../../domain/store/formats.ts';
import { secretsOf } from '../../domain/services/state/record.ts';
import {
  SECRETS_FOLDER,
  secretKey,
  secretPlace,
  secretsAmong,
  storedSecretSchema,
  withValue,
  type KnownSecrets,
  type SecretVersion,
  type StoredSecret,
} from '../../domain/services/state/secret-versions.ts';
import { SEALING_KEY } from '../../domain/store/keys.ts';
import { readZoneStates } from '../services/zone-state.ts';

export const secretNames = (context: ZonewrightContext): Promise<string[]> =>
  withAws(context, async (aws) => {
    const objects = await listObjects(aws, context.store.bucket, SECRETS_FOLDER);
    return secretsAmong(objects.map(({ key }) => key));
  });

/** What is kept of each secret; one that does not exist is not in it. */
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
    return Object.fromEntries((await pMap(names, read, SOME_AT_ONCE)).flat());
  });

/** Versions of these secrets; where one does not exist, those of all, so that it can be told which was meant. */
export async function knownSecrets(
  context: ZonewrightContext,
  names: readonly string[],
): Promise<KnownSecrets> {
  const wanted = await readSecrets(context, names);
  const all =
    Object.keys(wanted).length === names.length
      ? wanted
      : await readSecrets(context, await secretNames(context));
  return Object.fromEntries(
    Object.entries(all).map(([name, { values }]) => [name, values.map(({ version }) => version)]),
  );
}

/** Seals a value and keeps it as the latest of its secret. */
export const setSecret = (
  context: ZonewrightContext,
  name: string,
  value: Uint8Array,
  setBy: string,
): Promise<SecretVersion> =>
  withAws(context, async (aws) => {
    const object = { bucket: context.store.bucket, key: secretKey(name) };
    const sealed = await seal(aws, value, secretPlace(object.bucket, name));
    const set = { version: randomBytes(6).toString('hex'), setAt: new Date().toISOString(), setBy };
    for (;;) {
      const seen = await readSeen(aws, object.bucket, object.key);
      const before = seen && readStored(storedSecretSchema, seen.text, `secret "${object.key}"`);
      const inUse = await versionsInUse(context, name);
      const next = JSON.stringify(withValue(before, { ...set, sealed }, inUse));
      // Somebody else may have set it meanwhile: theirs is kept as well.
      if (await writeOver(aws, object, next, seen?.etag)) return set;
    }
  });

/** Versions that instances in any active zone may have. */
async function versionsInUse(context: ZonewrightContext, name: string): Promise<ReadonlySet<string>> {
  const services = (await readZoneStates(context)).flatMap(({ recorded }) => Object.values(recorded));
  const secrets = services.flatMap(secretsOf).filter((one) => one.name === name);
  return new Set(secrets.flatMap(({ version }) => version ?? []));
}

/** Removes a secret with all of its values for good. */
export const removeSecret = (context: ZonewrightContext, name: string): Promise<void> =>
  withAws(context, (aws) => deleteObject(aws, context.store.bucket, secretKey(name)));

/** Encrypts at most 4,096 bytes with the account's key, for one place. */
export async function seal(
  { kms }: Pick<AwsClients, 'kms'>,
  Plaintext: Uint8Array,
  place: string,
): Promise<string> {
  const { EncryptCommand, NotFoundException } = loadKms();
  try {
    const command = new EncryptCommand({ KeyId: SEALING_KEY, Plaintext, EncryptionContext: { place } });
    const { CiphertextBlob = new Uint8Array() } = await kms.send(command);
    return Buffer.from(CiphertextBlob).toString('base64');
  } catch (cause) {
    if (!(cause instanceof NotFoundException)) throw cause;
    throw new ClientError(EXIT.refused, `Cannot seal a secret: the account has no key "${SEALING_KEY}" yet`, {
      cause,
      expectation: 'a zone without secrets, or the stack of "zonewright aws setup": either makes the key',
    });
  }
}
