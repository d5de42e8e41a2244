/**
 * Refuses to write or read an object whose KMS key is missing, disabled or pending deletion. S3 passes on the error of
 * KMS, with the prefix `KMS.` and status 400.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
 */
import type { IncomingHttpHeaders } from 'node:http';
import { AwsError } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { keyStateError, type DescribedKey } from '../rules/kms-keys.ts';
import type { S3Operation } from './operations.ts';
import type { BucketSettings } from './settings.ts';

const WRITES = new Set(['PutObject', 'CopyObject', 'CreateMultipartUpload']);

export class ObjectKeyStates {
  readonly #emulator: Emulator;
  readonly #settings: BucketSettings;
  /** The ARN of the KMS key of each encrypted object version, by `bucket/key?versionId`. */
  readonly #keys = new Map<string, string>();

  constructor(emulator: Emulator, settings: BucketSettings) {
    this.#emulator = emulator;
    this.#settings = settings;
  }

  /** Returns the ARN of the key that a write will use: the request's key, or else the bucket's. */
  async checkWrite(
    { name, bucket }: S3Operation,
    headers: IncomingHttpHeaders,
    region: string,
  ): Promise<string | undefined> {
    if (!WRITES.has(name)) return undefined;
    const key = headers['x-amz-server-side-encryption-aws-kms-key-id'] ?? this.#settings.keyOf(bucket);
    return key === undefined ? undefined : this.#requireUsable(String(key), region);
  }

  /** Records the key of a version that PutObject or CopyObject wrote, and checks the key of a version that is read. */
  async checkResponse(
    { name, bucket, key }: S3Operation,
    headers: IncomingHttpHeaders,
    writtenWith: string | undefined,
  ): Promise<void> {
    const version = `${bucket}/${key}?${String(headers['x-amz-version-id'] ?? 'null')}`;
    if (name === 'GetObject') {
      const arn = this.#keys.get(version);
      if (arn !== undefined) await this.#requireUsable(arn);
    } else if (name === 'PutObject' || name === 'CopyObject') {
      if (writtenWith === undefined) this.#keys.delete(version);
      else this.#keys.set(version, writtenWith);
    }
  }

  async #requireUsable(KeyId: string, region?: string): Promise<string> {
    const { KeyMetadata: key } = await this.#emulator
      .kms<DescribedKey>('DescribeKey', { KeyId }, KeyId.split(':')[3] ?? region)
      .catch((error: unknown): DescribedKey => {
        if (error instanceof AwsError && error.status < 500) return {};
        throw error;
      });
    if (key === undefined) throw new AwsError('KMS.NotFoundException', `Invalid keyId '${KeyId}'`);
    const refusal = keyStateError(key);
    if (refusal !== undefined) throw new AwsError(`KMS.${refusal.code}`, refusal.message);
    return key.Arn;
  }
}
