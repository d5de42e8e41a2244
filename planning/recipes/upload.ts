import { HeadObjectCommand, S3ServiceException, type S3Client } from '@aws-sdk/client-s3';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { FORMAT_METADATA, refuseNewerObjectFormat } from '../../domain/store/formats.ts';
import type { PackedRecipe } from './pack.ts';
import type { TransferOptions } from '../../connections/transfers.ts';
import { uploadFile } from '../../connections/s3-transfers.ts';

/** The location and checksum of an uploaded recipe. Small enough for a workflow history. */
export interface UploadedRecipe {
  readonly digest: string;
  readonly key: string;
  readonly archiveSha256: string;
  readonly bytes: number;
}

/**
 * Uploads an archive to the zone store under its digest, unless it is already there. S3 verifies the checksum.
 *
 * @throws {ZonewrightError} `Conflict` if a different archive is stored under the same digest
 */
export async function uploadRecipe(
  s3: Pick<S3Client, 'send'>,
  bucket: string,
  packed: Pick<PackedRecipe, 'digest' | 'archivePath' | 'archiveSha256' | 'bytes'>,
  options: TransferOptions = {},
): Promise<UploadedRecipe> {
  const { digest, archiveSha256, bytes } = packed;
  const key = recipeArchiveKey(digest);
  const stored =
    (await readStoredArchiveChecksum(s3, bucket, key)) ?? (await put(s3, bucket, key, packed, options));
  if (stored !== archiveSha256) {
    throw new ZonewrightError(
      'Conflict',
      `Cannot upload recipe "${digest}": "${key}" holds a different archive (${stored})`,
    );
  }
  return { digest, key, archiveSha256, bytes };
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
