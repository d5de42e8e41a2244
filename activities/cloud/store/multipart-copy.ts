/** Server-side copy of S3 objects, in parts if they are large. */
import {
  CopyObjectCommand,
  UploadPartCopyCommand,
  type CompletedPart,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { S3ObjectLocation } from './objects.ts';
import { mapParts, withMultipartUpload, type StartedUpload } from '../../../connections/multipart-upload.ts';

/** An object version and its size. */
export interface CopySource extends S3ObjectLocation {
  readonly versionId: string;
  readonly bytes: number;
}

export interface CopyOptions {
  /** Metadata of the copy. Replaces the source's metadata. */
  readonly metadata: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  /** Maximum bytes to copy in one request. */
  readonly partBytes: number;
}

export interface CopyResult {
  readonly versionId: string;
  /** Base64 checksum of the whole copy. S3 reports it only for a single-request copy. */
  readonly sha256?: string;
}

/** Part size of a multipart copy. At S3's roughly 100 MB/s, a part finishes well within the request timeout. */
export const COPY_PART_BYTES = 512 * 1024 ** 2;

/** Copies an object version. The copy is conditional: it fails if the destination exists. */
export async function copyS3ObjectVersion(
  s3: S3Client,
  from: CopySource,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  { metadata: Metadata, signal: abortSignal, partBytes }: CopyOptions,
): Promise<CopyResult> {
  const version = from.versionId === 'null' ? '' : `?versionId=${from.versionId}`;
  const CopySource = `${from.bucket}/${encodeURIComponent(from.key)}${version}`;
  const to = { Bucket, Key, Metadata, IfNoneMatch: '*' };
  if (from.bytes <= partBytes) {
    const copy = { ...to, CopySource, ChecksumAlgorithm: 'SHA256', MetadataDirective: 'REPLACE' } as const;
    const response = await s3.send(new CopyObjectCommand(copy), { abortSignal });
    const { CopyObjectResult: { ChecksumSHA256: sha256 = '' } = {}, VersionId: versionId = 'null' } =
      response;
    return { versionId, sha256 };
  }
  const ranges = Array.from(
    { length: Math.ceil(from.bytes / partBytes) },
    (_, at) => `bytes=${at * partBytes}-${Math.min((at + 1) * partBytes, from.bytes) - 1}`,
  );
  const copyParts = ({ target }: StartedUpload): Promise<CompletedPart[]> =>
    mapParts(ranges.entries(), async (CopySourceRange, PartNumber) => {
      const part = { ...target, CopySource, PartNumber, CopySourceRange };
      const { CopyPartResult } = await s3.send(new UploadPartCopyCommand(part), { abortSignal });
      const { ETag, ChecksumSHA256 } = CopyPartResult ?? {};
      return { PartNumber, ETag, ChecksumSHA256 };
    });
  return { versionId: await withMultipartUpload(s3, to, copyParts, { signal: abortSignal }) };
}
