/** S3, KMS, STS and EC2 in memory: enough to run the code that reads and writes stored documents, without starting a server. */
import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { NoSuchKey, NotFound, S3Client } from '@aws-sdk/client-s3';
import type { WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';

export interface MemoryObject {
  readonly text: string;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly modifiedAt: Date;
}

export interface MemoryCloud {
  readonly clients: WorkerAwsClients;
  /** The objects of the one bucket, by key. */
  readonly objects: Map<string, MemoryObject>;
  /** The instances that EC2 describes, by id. */
  readonly instances: Map<string, { readonly privateIp: string; readonly profileName: string }>;
  /** Each write is one second later than the last, because S3 timestamps have a resolution of one second. */
  readonly put: (key: string, text: string, metadata?: MemoryObject['metadata']) => void;
}

interface Request {
  readonly Key: string;
  readonly Prefix: string;
  readonly Delimiter?: string;
  readonly Body: string | Buffer;
  readonly Metadata?: Record<string, string>;
  readonly Delete: { readonly Objects: readonly { readonly Key: string }[] };
  readonly CiphertextBlob: Uint8Array;
  readonly Plaintext: Uint8Array;
  readonly CopySource: string;
  readonly InstanceIds: readonly string[];
}
type Handlers = Readonly<Record<string, (request: Request) => object>>;

/** The signer of every request, according to STS. */
export const CALLER_ARN = 'arn:aws:iam::123456789012:user/alice';

/** @param original a cloud whose contents the new one starts with */
export function memoryCloud(original?: MemoryCloud): MemoryCloud {
  const objects: MemoryCloud['objects'] = new Map(original?.objects);
  const instances: MemoryCloud['instances'] = new Map(original?.instances);
  let clock = Date.now() - 3_600_000;
  const put: MemoryCloud['put'] = (key, text, metadata) =>
    void objects.set(key, { text, metadata, modifiedAt: new Date((clock += 1_000)) });
  const handlers: Handlers = {
    ...s3Handlers(objects, put),
    ...KMS_HANDLERS,
    ...ec2Handlers(instances),
    GetCallerIdentityCommand: () => ({ Arn: CALLER_ARN }),
  };
  const send = async (command: { readonly input: Request }): Promise<object> => {
    const handler = handlers[command.constructor.name];
    if (handler === undefined) throw new Error(`The memory cloud has no ${command.constructor.name}`);
    return handler(command.input);
  };
  // The SDK's paginators accept only an instance of the client class.
  const s3: unknown = Object.assign(Object.create(S3Client.prototype), { send });
  return {
    clients: { s3, kms: { send }, sts: { send }, ec2: { send } } as unknown as WorkerAwsClients,
    objects,
    instances,
    put,
  };
}

/** The samples of a zone's backup have its documents but not its snapshot. This lists an object in the snapshot's place. */
export function withSnapshotObjects(cloud: MemoryCloud): MemoryCloud {
  for (const [key, { text }] of Array.from(cloud.objects))
    if (key.endsWith('/snapshot.json')) cloud.put(JSON.parse(text).key, '');
  return cloud;
}

const etagOf = (text: string): string => `"${createHash('md5').update(text).digest('hex')}"`;

function s3Handlers(objects: MemoryCloud['objects'], put: MemoryCloud['put']): Handlers {
  const below = (prefix: string): { Key: string; LastModified: Date; VersionId: string }[] =>
    [...objects]
      .filter(([key]) => key.startsWith(prefix))
      .map(([Key, { modifiedAt }]) => ({ Key, LastModified: modifiedAt, VersionId: 'null' }))
      .toSorted((a, b) => (a.Key < b.Key ? -1 : 1));
  return {
    GetObjectCommand({ Key }) {
      const object = objects.get(Key);
      if (object === undefined) throw new NoSuchKey({ message: Key, $metadata: { httpStatusCode: 404 } });
      const { text, metadata, modifiedAt } = object;
      const Body = Object.assign(Readable.from([text]), { transformToString: () => Promise.resolve(text) });
      return { Body, ETag: etagOf(text), Metadata: metadata, LastModified: modifiedAt };
    },
    HeadObjectCommand({ Key }) {
      const object = objects.get(Key);
      if (object === undefined) throw new NotFound({ message: Key, $metadata: { httpStatusCode: 404 } });
      return { Metadata: object.metadata };
    },
    PutObjectCommand({ Key, Body, Metadata }) {
      put(Key, Body.toString(), Metadata);
      return { ETag: etagOf(Body.toString()) };
    },
    DeleteObjectCommand: ({ Key }) => ({ DeleteMarker: !objects.delete(Key) }),
    DeleteObjectsCommand: ({ Delete }) => ({
      Deleted: Delete.Objects.filter(({ Key }) => objects.delete(Key)),
    }),
    ListObjectsV2Command({ Prefix, Delimiter }) {
      if (Delimiter === undefined) return { Contents: below(Prefix) };
      const folders = below(Prefix).map(({ Key }) => Key.slice(0, Key.indexOf(Delimiter, Prefix.length) + 1));
      return { CommonPrefixes: [...new Set(folders)].map((folder) => ({ Prefix: folder })) };
    },
    ListObjectVersionsCommand: ({ Prefix }) => ({ Versions: below(Prefix) }),
    CopyObjectCommand({ Key, CopySource }) {
      put(Key, objects.get(decodeURIComponent(CopySource.split(/[/?]/)[1] ?? ''))?.text ?? '');
      return {};
    },
    GetBucketVersioningCommand: () => ({ Status: 'Enabled' }),
    GetObjectLockConfigurationCommand: () => ({}),
    ListMultipartUploadsCommand: () => ({}),
  };
}

/** A data key is "wrapped" as itself, so that the sealed keys among the samples can be opened later. They protect nothing. */
const KMS_HANDLERS: Handlers = {
  GenerateDataKeyCommand() {
    const key = randomBytes(32);
    return { Plaintext: key, CiphertextBlob: Buffer.from(key) };
  },
  EncryptCommand: ({ Plaintext }) => ({ CiphertextBlob: Buffer.from(Plaintext) }),
  DecryptCommand: ({ CiphertextBlob }) => ({ Plaintext: CiphertextBlob }),
};

const ec2Handlers = (instances: MemoryCloud['instances']): Handlers => ({
  DescribeInstancesCommand({ InstanceIds: [id = ''] }) {
    const found = instances.get(id);
    const Instances = found && [
      { PrivateIpAddress: found.privateIp, IamInstanceProfile: { Arn: `profile/${found.profileName}` } },
    ];
    return { Reservations: [{ Instances }] };
  },
});
