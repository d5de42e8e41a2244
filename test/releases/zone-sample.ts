/** The zone store of a real zone, as `record-zone.ts` copies it into `test/fixtures/releases/<version>/zone/`. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { isUtf8 } from 'node:buffer';
import { join } from 'node:path';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { DecryptCommand, EncryptCommand, type KMSClient } from '@aws-sdk/client-kms';
import { GetObjectCommand, paginateListObjectsV2, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { parse } from 'yaml';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';

const RELEASES = join(import.meta.dirname, '../fixtures/releases');
const FILE = 'store.json.zst';
/** Recipe archives are large, and no restore reads them. */
const LEFT_OUT = /^recipes\//;

/** The zone that each sample was taken of. */
export const SAMPLE_ZONE = 'zone03';

/** What the recorder has put into each zone, and expects back. */
export const SAMPLE_VALUES = {
  /** The secret `password` of the service `web`. */
  password: 'battery-staple',
  /** The keys `title` of the ConfigMap `books`, and `password` of the Secret `books`. */
  configMap: 'Emma',
  secret: 'open-sesame',
};

export const zoneSampleFolder = (release: string): string => join(RELEASES, release, 'zone');

/** The parsed YAML of a file that the release was given: `zone.yaml` or `services.yml`. */
export const userFileOf = (release: string, name: string) =>
  parse(readFileSync(join(zoneSampleFolder(release), name), 'utf8'));

/** The release's zone file, for a zone that today's code creates. */
export function zoneFileOf(release: string, zone: number, image: object): string {
  const file = userFileOf(release, 'zone.yaml');
  return JSON.stringify({
    ...file,
    zone,
    image,
    kubernetes: { ...file.kubernetes, version: SANDBOX_KUBERNETES },
  });
}

/** Oldest first. */
export const SAMPLED_RELEASES = readdirSync(RELEASES)
  .filter((release) => existsSync(zoneSampleFolder(release)))
  .toSorted(new Intl.Collator('en', { numeric: true }).compare);

export interface SampleObject {
  readonly key: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly modifiedAt: string;
  readonly encoding: 'utf8' | 'base64';
  readonly body: string;
}

/** The emulator cannot export or import a KMS key, so a sample keeps what each KMS ciphertext decrypts to. */
interface KmsValue {
  readonly ciphertext: string;
  /** The encryption context. */
  readonly place: string;
  readonly plaintext: string;
}

export interface ZoneSample {
  readonly bucket: string;
  readonly objects: readonly SampleObject[];
  readonly kms: readonly KmsValue[];
}

interface Clients {
  readonly s3: S3Client;
  readonly kms: KMSClient;
}

export const readZoneSample = (folder: string): ZoneSample =>
  JSON.parse(zstdDecompressSync(readFileSync(join(folder, FILE))).toString());

export function writeZoneSample(folder: string, sample: ZoneSample): void {
  const params = { [constants.ZSTD_c_compressionLevel]: 19 };
  writeFileSync(join(folder, FILE), zstdCompressSync(JSON.stringify(sample), { params }));
}

/** The parsed document whose key ends with `suffix`, or `undefined` if the release wrote none. */
export function documentOf({ objects }: ZoneSample, suffix: string) {
  const found = objects.find(({ key }) => key.endsWith(suffix));
  return found && JSON.parse(found.body);
}

/** Copies the newest version of each object. */
export async function copyZoneStore({ s3, kms }: Clients, bucket: string): Promise<ZoneSample> {
  const objects: SampleObject[] = [];
  for await (const { Contents = [] } of paginateListObjectsV2({ client: s3 }, { Bucket: bucket }))
    for (const { Key } of Contents) {
      if (LEFT_OUT.test(Key)) continue;
      const found = await s3.send(new GetObjectCommand({ Bucket: bucket, Key }));
      const bytes = Buffer.from(await found.Body.transformToByteArray());
      const encoding = isUtf8(bytes) ? 'utf8' : 'base64';
      const modifiedAt = found.LastModified.toISOString();
      objects.push({
        key: Key,
        metadata: found.Metadata,
        modifiedAt,
        encoding,
        body: bytes.toString(encoding),
      });
    }
  return { bucket, objects, kms: await decryptKmsValues(kms, bucket, objects) };
}

/** A ciphertext of the emulator begins with the id of its key. */
const kmsCiphertextsIn = ({ encoding, body }: SampleObject): string[] =>
  (encoding === 'utf8' ? (body.match(/[\w+/]{80,}={0,2}/g) ?? []) : []).filter((text) =>
    /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/.test(Buffer.from(text, 'base64').toString('latin1')),
  );

async function decryptKmsValues(
  kms: KMSClient,
  bucket: string,
  objects: readonly SampleObject[],
): Promise<KmsValue[]> {
  const values: KmsValue[] = [];
  // A recovery set only repeats the ciphertexts of other objects.
  for (const object of objects.filter(({ key }) => !key.endsWith('/recovery.json')))
    for (const ciphertext of kmsCiphertextsIn(object)) {
      const place = `${bucket}/${object.key}`;
      const CiphertextBlob = Buffer.from(ciphertext, 'base64');
      const { Plaintext } = await kms.send(
        new DecryptCommand({ CiphertextBlob, EncryptionContext: { place } }),
      );
      values.push({ ciphertext, place, plaintext: Buffer.from(Plaintext).toString('base64') });
    }
  return values;
}

/**
 * Writes the sample into the bucket of its name. Only what belongs to the recording's emulator is replaced: the
 * snapshot's version id, and each KMS ciphertext by one of the same plaintext and context.
 */
export async function loadZoneSample({ s3, kms }: Clients, sample: ZoneSample): Promise<void> {
  const replacements = new Map<string, string>();
  const put = ({ key, metadata, encoding, body }: SampleObject) => {
    const text = replacements.entries().reduce((all, [from, to]) => all.replaceAll(from, to), body);
    const Body = Buffer.from(text, encoding);
    return s3.send(new PutObjectCommand({ Bucket: sample.bucket, Key: key, Body, Metadata: metadata }));
  };
  const record = documentOf(sample, '/snapshot.json');
  const snapshot = sample.objects.find(({ key }) => key === record.key);
  replacements.set(record.versionId, (await put(snapshot)).VersionId);
  for (const { ciphertext, place, plaintext } of sample.kms) {
    const input = { KeyId: SECRETS_KMS_KEY_ALIAS, Plaintext: Buffer.from(plaintext, 'base64') };
    const { CiphertextBlob } = await kms.send(new EncryptCommand({ ...input, EncryptionContext: { place } }));
    replacements.set(ciphertext, Buffer.from(CiphertextBlob).toString('base64'));
  }
  for (const object of sample.objects.toSorted((a, b) => a.modifiedAt.localeCompare(b.modifiedAt)))
    if (object !== snapshot) await put(object);
}
