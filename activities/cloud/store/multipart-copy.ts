/** Server-side copy of S3 objects, in parts if they are large. */
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateMultipartUploadCommand,
  UploadPartCopyCommand,
  type CompletedPart,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { S3ObjectLocation } from './objects.ts';
import { requireAwsResponseField } from '../aws/tags.ts';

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
const CONCURRENCY = 4;

/** Copies an object version. The copy is conditional: it fails if the destination exists. */
export async function copyS3ObjectVersion(
  s3: S3Client,
  from: CopySource,
  { bucket: Bucket, key: Key }: S3ObjectLocation,
  { metadata: Metadata, signal: abortSignal, partBytes }: CopyOptions,
): Promise<CopyResult> {
  const version = from.versionId === 'null' ? '' : `?versionId=${from.versionId}`;
  const CopySource = `${from.bucket}/${encodeURIComponent(from.key)}${version}`;
  const to = { Bucket, Key, ChecksumAlgorithm: 'SHA256', Metadata } as const;
  if (from.bytes <= partBytes) {
    const copy = { ...to, CopySource, IfNoneMatch: '*', MetadataDirective: 'REPLACE' } as const;
    const response = await s3.send(new CopyObjectCommand(copy), { abortSignal });
    const { CopyObjectResult: { ChecksumSHA256: sha256 = '' } = {}, VersionId: versionId = 'null' } =
      response;
    return { versionId, sha256 };
  }
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(to), { abortSignal });
  const upload = { Bucket, Key, UploadId: requireAwsResponseField(UploadId, 'UploadId') };
  try {
    const Parts = await copyParts(Math.ceil(from.bytes / partBytes), async (at): Promise<CompletedPart> => {
      const last = Math.min((at + 1) * partBytes, from.bytes) - 1;
      const part = {
        ...upload,
        CopySource,
        PartNumber: at + 1,
        CopySourceRange: `bytes=${at * partBytes}-${last}`,
      };
      const { CopyPartResult } = await s3.send(new UploadPartCopyCommand(part), { abortSignal });
      const { ETag, ChecksumSHA256 } = CopyPartResult ?? {};
      return { PartNumber: at + 1, ETag, ChecksumSHA256 };
    });
    const complete = { ...upload, IfNoneMatch: '*', MultipartUpload: { Parts } };
    const { VersionId = 'null' } = await s3.send(new CompleteMultipartUploadCommand(complete), {
      abortSignal,
    });
    return { versionId: VersionId };
  } catch (error) {
    // If the abort fails, the next attempt cleans up the upload.
    await s3.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined);
    throw error;
  }
}

/** Copies a few parts in parallel. After a failure it starts no more, and waits for those in flight. */
async function copyParts<T>(count: number, copy: (at: number) => Promise<T>): Promise<T[]> {
  const parts: T[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const at = next++;
      try {
        parts[at] = await copy(at);
      } catch (error) {
        next = count;
        throw error;
      }
    }
  };
  const results = await Promise.allSettled(Array.from({ length: CONCURRENCY }, work));
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  return parts;
}
