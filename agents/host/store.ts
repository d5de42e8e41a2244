import {
  GetObjectCommand,
  NoSuchKey,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import {
  GetCallerIdentityCommand,
  type GetCallerIdentityCommandOutput,
  STSClient,
} from '@aws-sdk/client-sts';
import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { machineKeys, type MachineConfig } from '../../domain/machine-config.ts';
import { SEALING_KEY } from '../../domain/store/keys.ts';
import { refuseNewerObject } from '../../domain/store/formats.ts';

export interface Fetched {
  /** Hexadecimal. */
  readonly sha256: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/** The machine's own prefix of the zone store: all that its role opens to it. */
export interface MachineStore {
  readonly keys: ReturnType<typeof machineKeys>;
  /** With `ifNew` S3 refuses where there is one. */
  put(key: string, text: string, condition?: { readonly ifNew: true }): Promise<void>;
  /** Encrypted by S3 with the key that seals secrets of zones: who reads it must be let to use that, too. */
  putSealed(key: string, text: string): Promise<void>;
  /** Nothing where there is nothing. */
  get(key: string): Promise<string | undefined>;
  /** Writes an object to a file as it arrives; nothing where there is nothing. */
  fetch(key: string, path: string): Promise<Fetched | undefined>;
}

type Place = Pick<MachineConfig, 'region' | 'bucket' | 'storePrefix'>;

/** Asks STS who the machine is: its prefix is named after `aws:userid`, which metadata does not tell. */
export async function openMachineStore({ region, bucket, storePrefix }: Place): Promise<MachineStore> {
  const sts = new STSClient({ region });
  const { UserId } = await whoIsThis(sts);
  if (!UserId) throw new Error('Cannot tell the prefix of this machine: STS named no user id');
  const forcePathStyle = process.env['AWS_ENDPOINT_URL'] !== undefined;
  const s3 = new S3Client({ region, forcePathStyle, credentials: sts.config.credentials });
  return {
    keys: machineKeys(UserId, storePrefix),
    async put(key, text, condition) {
      await s3.send(
        new PutObjectCommand({ Bucket: bucket, Key: key, Body: text, IfNoneMatch: condition && '*' }),
      );
    },
    async putSealed(key, text) {
      const sealed = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: SEALING_KEY } as const;
      await s3.send(new PutObjectCommand({ Bucket: bucket, Key: key, Body: text, ...sealed }));
    },
    async get(key) {
      try {
        const { Body, Metadata } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }));
        const text = await Body?.transformToString();
        refuseNewerObject(Metadata, bucket, key);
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

/** The SDK gives metadata one second for the role's credentials, which a machine that is just booting may need for itself. */
async function whoIsThis(sts: STSClient): Promise<GetCallerIdentityCommandOutput> {
  for (let left = 20; ; left -= 1) {
    try {
      return await sts.send(new GetCallerIdentityCommand({}));
    } catch (error) {
      if (left === 0 || (error as Error).name !== 'CredentialsProviderError') throw error;
      await sleep(500);
    }
  }
}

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

/** Without the right to list, S3 says 403 of a key that is not there. */
const isAbsent = (error: unknown): boolean =>
  error instanceof NoSuchKey ||
  (error instanceof S3ServiceException && [403, 404].includes(error.$metadata.httpStatusCode ?? 0));
