import { GetObjectCommand, NoSuchKey, PutObjectCommand, S3ServiceException } from '@aws-sdk/client-s3';
import {
  GetCallerIdentityCommand,
  type GetCallerIdentityCommandOutput,
  STSClient,
} from '@aws-sdk/client-sts';
import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createS3Client } from '../../connections/backups/s3-client.ts';
import { zoneStoreKeysOfMachine, type MachineConfig } from '../../domain/machine-config.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { refuseNewerObjectFormat } from '../../domain/store/formats.ts';
import { machineCredentials } from './credentials.ts';
import { TRANSFER_IDLE_MS } from '../../domain/transfers.ts';
import { retry } from '../../connections/retry.ts';

export interface DownloadedObject {
  /** SHA-256 of the object's contents, in hexadecimal. */
  readonly sha256: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/** The machine's own prefix of the zone store, which its IAM role gives it access to. */
export interface MachineStore {
  readonly keys: ReturnType<typeof zoneStoreKeysOfMachine>;
  /** Writes an object. With `ifNew`, the write fails if the object exists. */
  put(key: string, text: string, condition?: { readonly ifNew: true }): Promise<void>;
  /** Writes with SSE-KMS under the key for zone secrets, so readers also need permission to use that key. */
  putSealed(key: string, text: string): Promise<void>;
  /** Reads an object as text. Returns undefined if it does not exist. */
  get(key: string): Promise<string | undefined>;
  /** Streams an object to a file. Undefined if the object does not exist. */
  fetch(key: string, path: string): Promise<DownloadedObject | undefined>;
}

type StoreLocation = Pick<MachineConfig, 'region' | 'bucket' | 'storePrefix'>;

/** Opens this machine's prefix of the zone store. The prefix is named after `aws:userid`, which only STS reports. */
export async function openMachineStore({
  region,
  bucket,
  storePrefix,
}: StoreLocation): Promise<MachineStore> {
  const sts = new STSClient({ region, credentials: machineCredentials() });
  const { UserId } = await getCallerIdentity(sts);
  if (!UserId) throw new Error("Cannot determine this machine's zone store prefix: STS returned no user id");
  const requestHandler = { socketTimeout: TRANSFER_IDLE_MS };
  const s3 = createS3Client({ region, requestHandler, credentials: sts.config.credentials });
  return {
    keys: zoneStoreKeysOfMachine(UserId, storePrefix),
    async put(key, text, condition) {
      await s3.send(
        new PutObjectCommand({ Bucket: bucket, Key: key, Body: text, IfNoneMatch: condition && '*' }),
      );
    },
    async putSealed(key, text) {
      const sealed = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: SECRETS_KMS_KEY_ALIAS } as const;
      await s3.send(new PutObjectCommand({ Bucket: bucket, Key: key, Body: text, ...sealed }));
    },
    async get(key) {
      try {
        const { Body, Metadata } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }));
        const text = await Body?.transformToString();
        refuseNewerObjectFormat(Metadata, bucket, key);
        return text;
      } catch (error) {
        if (isAbsent(error)) return undefined;
        throw error;
      }
    },
    async fetch(key, path) {
      try {
        const { Body, Metadata = {} } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }));
        return { sha256: await writeHashed(Body as Readable, path), metadata: Metadata };
      } catch (error) {
        if (isAbsent(error)) return undefined;
        throw error;
      }
    },
  };
}

/** Calls STS with retries: the SDK's one-second timeout for instance credentials can be too short during boot. */
const getCallerIdentity = (sts: STSClient): Promise<GetCallerIdentityCommandOutput> =>
  retry(() => sts.send(new GetCallerIdentityCommand({})), {
    attempts: 21,
    pauseMs: 500,
    isRetryable: (error) => (error as Error).name === 'CredentialsProviderError',
  });

async function writeHashed(source: Readable, path: string): Promise<string> {
  const hash = createHash('sha256');
  const hashed = async function* (chunks: AsyncIterable<Uint8Array>) {
    for await (const chunk of chunks) {
      hash.update(chunk);
      yield chunk;
    }
  };
  await pipeline(source, hashed, createWriteStream(path, { mode: 0o600 }));
  return hash.digest('hex');
}

/** Whether an S3 error means that the key is missing. Without permission to list the bucket, S3 reports that as 403. */
const isAbsent = (error: unknown): boolean =>
  error instanceof NoSuchKey ||
  (error instanceof S3ServiceException && [403, 404].includes(error.$metadata.httpStatusCode ?? 0));
