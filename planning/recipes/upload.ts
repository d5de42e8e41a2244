import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { HeadObjectCommand, S3ServiceException, type S3Client } from '@aws-sdk/client-s3';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { FORMAT_METADATA, refuseNewerObjectFormat } from '../../domain/store/formats.ts';
import type { PackedRecipe } from './pack.ts';
import type { TransferOptions } from '../../connections/transfers.ts';
import { downloadObject, uploadFile } from '../../connections/s3-transfers.ts';

/**
 * Uploads an archive to the zone store under its digest, unless it is already there. S3 verifies the checksum. Builds of
 * Node compress the same files to different bytes, so a stored archive stands if it has the same content.
 *
 * @returns the hex SHA-256 of the stored archive
 * @throws {ZonewrightError} `Conflict` if an archive with other content is stored under the same digest
 */
export async function uploadRecipe(
  s3: Pick<S3Client, 'send'>,
  bucket: string,
  packed: Pick<PackedRecipe, 'digest' | 'archivePath' | 'archiveSha256'>,
  options: TransferOptions = {},
): Promise<string> {
  const { digest, archivePath, archiveSha256 } = packed;
  const key = recipeArchiveKey(digest);
  const stored =
    (await readStoredArchiveChecksum(s3, bucket, key)) ?? (await put(s3, bucket, key, packed, options));
  if (stored === archiveSha256) return stored;
  const { Body } = await downloadObject(s3, { Bucket: bucket, Key: key });
  const found = await checksumsOf(Body);
  const own = await checksumsOf(createReadStream(archivePath));
  if (found?.archive === stored && found.content === own?.content) return stored;
  throw new ZonewrightError(
    'Conflict',
    `Cannot upload recipe "${digest}": "${key}" holds a different archive (${stored})`,
  );
}

/** The SHA-256 of a gzip file and of its content, or `undefined` if it is no gzip file. */
async function checksumsOf(source: Readable): Promise<{ archive: string; content: string } | undefined> {
  const archive = createHash('sha256');
  const content = createHash('sha256');
  try {
    await pipeline(
      source,
      async function* (chunks: AsyncIterable<Buffer>) {
        for await (const chunk of chunks) {
          archive.update(chunk);
          yield chunk;
        }
      },
      createGunzip(),
      content,
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code?.startsWith('Z_')) return undefined;
    throw error;
  }
  return { archive: archive.digest('hex'), content: content.digest('hex') };
}

/** The hex SHA-256 of the archive at a key, or `undefined` if the object does not exist. */
export async function readStoredArchiveChecksum(
  s3: Pick<S3Client, 'send'>,
  bucket: string,
  key: string,
): Promise<string | undefined> {
  try {
    const head = await s3.send(new HeadObjectCommand({ Bucket: bucket, Key: key }));
    refuseNewerObjectFormat(head.Metadata, bucket, key);
    return head.Metadata?.['sha256'] ?? 'no checksum';
  } catch (error) {
    if (error instanceof S3ServiceException && error.$metadata.httpStatusCode === 404) return undefined;
    throw error;
  }
}

async function put(
  s3: Pick<S3Client, 'send'>,
  bucket: string,
  key: string,
  { archivePath: file, archiveSha256: sha256 }: Pick<PackedRecipe, 'archivePath' | 'archiveSha256'>,
  options: TransferOptions,
): Promise<string> {
  const object = {
    Bucket: bucket,
    Key: key,
    ContentType: 'application/gzip',
    Metadata: { ...FORMAT_METADATA, sha256 },
  };
  try {
    await uploadFile(s3, { ...object, IfNoneMatch: '*', file, sha256 }, options);
    return sha256;
  } catch (error) {
    // Another client may have uploaded it meanwhile, or a request may have succeeded and lost its response.
    const stored = await readStoredArchiveChecksum(s3, bucket, key).catch(() => undefined);
    if (stored === undefined) throw error;
    return stored;
  }
}
