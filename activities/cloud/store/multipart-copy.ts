/** Lets S3 copy an object by itself: no byte of it comes here. */
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateMultipartUploadCommand,
  UploadPartCopyCommand,
  type CompletedPart,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { ObjectName } from './objects.ts';
import { given } from '../aws/tags.ts';

/** A version of an object, and how long it is. */
export interface CopySource extends ObjectName {
  readonly versionId: string;
  readonly bytes: number;
}

export interface CopyOptions {
  /** Of the copy, instead of the source's. */
  readonly metadata: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  /** What S3 is asked to copy in one call. */
  readonly partBytes: number;
}

export interface Copied {
  readonly versionId: string;
  /** Of the whole copy, base64. S3 says it only of one that it made in one call. */
  readonly sha256?: string;
}

/** S3 copies up to 5 GiB in one call, some 100 MB a second: so a call ends well within its time-out. */
export const COPY_PART_BYTES = 512 * 1024 ** 2;
const SIDE_BY_SIDE = 4;

/** Copies to where nothing is: S3 refuses to write over what is there. */
export async function copyVersion(
  s3: S3Client,
  from: CopySource,
  { bucket: Bucket, key: Key }: ObjectName,
  { metadata: Metadata, signal: abortSignal, partBytes }: CopyOptions,
): Promise<Copied> {
  const version = from.versionId === 'null' ? '' : `?versionId=${from.versionId}`;
  const CopySource = `${from.bucket}/${encodeURIComponent(from.key)}${version}`;
  const to = { Bucket, Key, ChecksumAlgorithm: 'SHA256', Metadata } as const;
  if (from.bytes <= partBytes) {
    const copy = { ...to, CopySource, IfNoneMatch: '*', MetadataDirective: 'REPLACE' } as const;
    const answer = await s3.send(new CopyObjectCommand(copy), { abortSignal });
    const { CopyObjectResult: { ChecksumSHA256: sha256 = '' } = {}, VersionId: versionId = 'null' } = answer;
    return { versionId, sha256 };
  }
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(to), { abortSignal });
  const upload = { Bucket, Key, UploadId: given(UploadId, 'UploadId') };
  try {
    const Parts = await inParts(Math.ceil(from.bytes / partBytes), async (at): Promise<CompletedPart> => {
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
    await s3.send(new AbortMultipartUploadCommand(upload)).catch(() => undefined); // the next attempt finds it
    throw error;
  }
}

/** A few at the same time; after a failure none is begun any more. */
async function inParts<T>(count: number, copy: (at: number) => Promise<T>): Promise<T[]> {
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
  const ends = await Promise.allSettled(Array.from({ length: SIDE_BY_SIDE }, work));
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
  return parts;
}
