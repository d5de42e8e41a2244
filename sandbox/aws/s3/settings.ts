/**
 * Stores the bucket settings that the S3 server does not implement (501), and returns them as they were written.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_Amazon_Simple_Storage_Service.html
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { AwsError } from '../proxy/call.ts';
import { evaluatePolicies } from '../iam/policy.ts';
import { parsePolicy } from '../iam/role-policies.ts';
import { writeAtomically } from '../../../connections/atomic-write.ts';

interface Setting {
  readonly missing: { readonly code: string; readonly message: string };
  /** What AWS returns if the setting was never written. */
  readonly initial?: string;
}

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

const SETTINGS: Readonly<Record<string, Setting>> = {
  lifecycle: {
    missing: { code: 'NoSuchLifecycleConfiguration', message: 'The lifecycle configuration does not exist' },
  },
  // Evaluated only for the documents that STS reads: otherwise only the account's identities can reach the sandbox.
  policy: { missing: { code: 'NoSuchBucketPolicy', message: 'The bucket policy does not exist' } },
  publicAccessBlock: {
    missing: {
      code: 'NoSuchPublicAccessBlockConfiguration',
      message: 'The public access block configuration was not found',
    },
    // https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html
    initial: `<PublicAccessBlockConfiguration xmlns="${NAMESPACE}"><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>`,
  },
  encryption: {
    missing: {
      code: 'ServerSideEncryptionConfigurationNotFoundError',
      message: 'The server side encryption configuration was not found',
    },
    // https://docs.aws.amazon.com/AmazonS3/latest/userguide/default-encryption-faq.html
    initial: `<ServerSideEncryptionConfiguration xmlns="${NAMESPACE}"><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>false</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>`,
  },
};

/** The name of the setting that a request addresses, if the proxy stores that setting. */
export function bucketSettingName(key: string, query: URLSearchParams): string | undefined {
  return key === '' ? Object.keys(SETTINGS).find((name) => query.has(name)) : undefined;
}

export class BucketSettings {
  readonly #file: string;
  readonly #kept: Record<string, string | null>;

  constructor(file: string) {
    this.#file = file;
    this.#kept = readJson(file);
  }

  /** Handles a request for a setting. The bucket must exist. */
  handle(method: string, bucket: string, setting: string, body: string): { status: number; body: string } {
    const name = `${bucket}/${setting}`;
    if (method === 'PUT') {
      this.#keep(name, body);
      return { status: 200, body: '' };
    }
    if (method === 'DELETE') {
      this.#keep(name, null);
      return { status: 204, body: '' };
    }
    const { initial, missing } = SETTINGS[setting]!;
    const kept = this.#kept[name] === undefined ? (initial ?? null) : this.#kept[name];
    if (kept === null) throw new AwsError(missing.code, missing.message, 404);
    return { status: 200, body: kept };
  }

  /** Whether the bucket's policy and its public access block allow an anonymous read of an object. */
  isPublic(bucket: string, key: string): boolean {
    const block = this.#kept[`${bucket}/publicAccessBlock`];
    if (block === undefined || block?.includes('<RestrictPublicBuckets>true')) return false;
    const Statement = [parsePolicy(this.#kept[`${bucket}/policy`] ?? undefined).Statement]
      .flat()
      .filter((one) => 'Principal' in one && one.Principal === '*');
    const request = { action: 's3:GetObject', resource: `arn:aws:s3:::${bucket}/${key}`, context: {} };
    return evaluatePolicies([{ Statement }], request) === 'allowed';
  }

  /** ARN of the bucket's customer-managed KMS key, or undefined if it uses S3-managed keys. */
  keyOf(bucket: string): string | undefined {
    return /<KMSMasterKeyID>(arn:[^<]+:key\/[^<]+)</.exec(this.#kept[`${bucket}/encryption`] ?? '')?.[1];
  }

  /** The bucket's region, if it was created with a location constraint. */
  regionOf(bucket: string): string | undefined {
    return this.#kept[`${bucket}/region`] ?? undefined;
  }

  setRegion(bucket: string, region: string): void {
    this.#keep(`${bucket}/region`, region);
  }

  removeBucket(bucket: string): void {
    for (const name of Object.keys(this.#kept)) if (name.startsWith(`${bucket}/`)) delete this.#kept[name];
    this.#save();
  }

  #keep(name: string, value: string | null): void {
    this.#kept[name] = value;
    this.#save();
  }

  #save(): void {
    mkdirSync(dirname(this.#file), { recursive: true });
    writeAtomically(this.#file, JSON.stringify(this.#kept));
  }
}

function readJson(file: string): Record<string, string | null> {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Record<string, string | null>;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return {};
    throw error;
  }
}
