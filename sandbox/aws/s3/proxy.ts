/** S3 as clients see it: confined to what the caller may do, streamed through to the S3 server. */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import type { Access } from '../iam/access.ts';
import { AwsError, type Identity } from '../proxy/call.ts';
import type { Faults } from '../proxy/faults.ts';
import type { Identities } from '../iam/identity.ts';
import { readAll, type Passage } from '../proxy/forwarding.ts';
import { errorCodeOf } from '../proxy/refusal.ts';
import { deletions, listContext, s3Operation, type S3Operation } from './operations.ts';
import type { S3Server } from './server.ts';
import { settingOf, type BucketSettings } from './settings.ts';
import { UNSIGNED_PAYLOAD, type SignatureClaim } from '../iam/signature.ts';
import { strike } from '../proxy/fault-injection.ts';

export interface S3Parts {
  readonly identities: Identities;
  readonly access: Access;
  readonly faults: Faults;
  readonly server: S3Server;
  readonly settings: BucketSettings;
  /** How much is copied in one call. */
  readonly copyBytes: number;
}

/** Answers one request to S3; fills in the passage for the log. */
export async function answerS3(
  parts: S3Parts,
  passage: Passage,
  claim: SignatureClaim,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { path, query } = passage;
  const method = request.method ?? 'GET';
  const operation = s3Operation(method, path, query, request.headers);
  passage.action = operation.name;
  const identity = verify(parts.identities, passage, claim, request);
  passage.identity = identity;
  if (refuseForeign(operation, request, response)) return;
  requireOwner(identity, request);
  const effects = parts.faults.strike('s3', operation.name, (name) =>
    name === 'bucket' ? operation.bucket : name === 'key' ? operation.key : (query.get(name) ?? undefined),
  );
  passage.fault = effects[0]?.kind;
  let body: IncomingMessage | Buffer = request;
  if (operation.name === 'DeleteObjects') body = await readAll(request);
  const needs = Buffer.isBuffer(body) ? deletions(operation, body) : operation.needs;
  await parts.access.require('s3', identity, needs, listContext(query));
  await requireKey(parts, identity, operation, claim);
  const answer = await strike({
    service: 's3',
    effects,
    socket: request.socket,
    detach: async () => void (body = Buffer.isBuffer(body) ? body : await readAll(request)),
    work: async () => {
      const setting = settingOf(operation.key, query);
      if (setting !== undefined)
        return keptSetting(parts, operation, method, setting, await readAll(request));
      await refuseCopy(parts.server, operation, path, request.headers, parts.copyBytes);
      return parts.server.send({ method, path, query, headers: request.headers, body });
    },
    discard: async (discarded) => {
      if ('body' in discarded) return;
      discarded.resume();
      await new Promise((resolve) => discarded.once('close', resolve));
    },
  });
  await reply(parts, passage, operation, answer, response);
}

/** Bucket names are global, so some are taken. */
export const FOREIGN_BUCKETS = {
  private: 'backups',
  public: 'public-data',
  otherRegion: 'zones-in-ireland',
} as const;

/**
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadBucket.html
 *
 * @returns true if it has answered
 */
function refuseForeign(
  { bucket, name }: S3Operation,
  { headers }: IncomingMessage,
  response: ServerResponse,
): boolean {
  if (bucket === FOREIGN_BUCKETS.otherRegion)
    throw new AwsError('PermanentRedirect', 'The bucket must be addressed using its own endpoint.', 301);
  if (bucket !== FOREIGN_BUCKETS.private && bucket !== FOREIGN_BUCKETS.public) return false;
  const isAllowed =
    bucket === FOREIGN_BUCKETS.public &&
    name === 'HeadBucket' &&
    headers['x-amz-expected-bucket-owner'] === undefined;
  if (!isAllowed) throw new AwsError('AccessDenied', 'Access Denied', 403);
  response.writeHead(200).end();
  return true;
}

/**
 * Every other bucket here is of the one account that there is; the S3 server knows another owner.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-owner-condition.html
 */
function requireOwner({ arn }: Identity, { headers }: IncomingMessage): void {
  const expected = headers['x-amz-expected-bucket-owner'];
  if (expected === undefined || expected === arn.split(':')[4]) return;
  throw new AwsError('AccessDenied', 'Access Denied', 403);
}

function verify(
  identities: Identities,
  passage: Passage,
  claim: SignatureClaim,
  request: IncomingMessage,
): Identity {
  const payloadHash = String(request.headers['x-amz-content-sha256'] ?? UNSIGNED_PAYLOAD);
  const identity = identities.verify(claim, {
    method: request.method ?? 'GET',
    path: passage.path,
    query: passage.query,
    headers: request.headers,
    payloadHash: claim.expires === undefined ? payloadHash : UNSIGNED_PAYLOAD,
  });
  if (payloadHash.startsWith('STREAMING-AWS4-')) {
    // Their chunks are signed one after the other with the caller's key, so that no proxy can sign anew.
    throw new AwsError(
      'NotImplemented',
      `Chunk signatures ("${payloadHash}") are not supported in the sandbox`,
      501,
    );
  }
  return identity;
}

async function keptSetting(
  parts: S3Parts,
  { bucket }: S3Operation,
  method: string,
  setting: string,
  body: Buffer,
): Promise<KeptAnswer> {
  const head = await parts.server.ask({
    method: 'HEAD',
    path: `/${bucket}`,
    query: new URLSearchParams(),
    headers: {},
  });
  if (head.status === 404) throw new AwsError('NoSuchBucket', 'The specified bucket does not exist', 404);
  return parts.settings.answer(method, bucket, setting, body.toString());
}

/*
 * What S3 asks of copies and the S3 server does not.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html
 */

/** @param most how many bytes are copied in one call */
async function refuseCopy(
  server: S3Server,
  { name }: S3Operation,
  path: string,
  headers: IncomingHttpHeaders,
  most: number,
): Promise<void> {
  if (name !== 'CopyObject' && name !== 'UploadPartCopy') return;
  if (name === 'CopyObject' && headers['if-none-match'] === '*') await refuseOverwriting(server, path);
  const range = /^bytes=(\d+)-(\d+)$/.exec(String(headers['x-amz-copy-source-range']));
  const bytes = range === null ? await sizeOf(server, headers) : Number(range[2]) - Number(range[1]) + 1;
  if (bytes <= most) return;
  const message = `The specified copy source is larger than the maximum allowable size for a copy source: ${most}`;
  throw new AwsError('InvalidRequest', message);
}

const head = (server: S3Server, path: string, query = '') =>
  server.ask({ method: 'HEAD', path, query: new URLSearchParams(query), headers: {} });

async function refuseOverwriting(server: S3Server, path: string): Promise<void> {
  if ((await head(server, path)).status === 404) return;
  const message = 'At least one of the pre-conditions you specified did not hold';
  throw new AwsError('PreconditionFailed', message, 412);
}

async function sizeOf(server: S3Server, headers: IncomingHttpHeaders): Promise<number> {
  const [source = '', query] = String(headers['x-amz-copy-source']).replace(/^\//, '').split('?');
  // A slash in a key may come encoded, too.
  const path = decodeURIComponent(source).split('/').map(encodeURIComponent).join('/');
  return Number((await head(server, `/${path}`, query)).headers['content-length'] ?? 0);
}

/*
 * Of a bucket that is encrypted with a customer's key S3 asks KMS in the caller's name.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html
 */

const BOTH = ['Decrypt', 'GenerateDataKey'] as const;
const USES: Readonly<Record<string, readonly string[]>> = {
  GetObject: ['Decrypt'],
  PutObject: ['GenerateDataKey'],
  CopyObject: BOTH,
  CreateMultipartUpload: BOTH,
  UploadPartCopy: BOTH,
  UploadPart: ['Decrypt'],
  CompleteMultipartUpload: ['Decrypt'],
};

interface Parts {
  readonly access: Access;
  readonly settings: BucketSettings;
}

/** @throws {AwsError} `AccessDenied` where the caller may not use the bucket's key */
async function requireKey(
  { access, settings }: Parts,
  identity: Identity,
  { name, bucket, key }: S3Operation,
  { region }: SignatureClaim,
): Promise<void> {
  const uses = USES[name] ?? [];
  const resource = settings.keyOf(bucket);
  if (resource === undefined) return;
  const needs = uses.map((use) => ({ action: `kms:${use}`, resource }));
  const context = {
    'kms:ViaService': `s3.${region}.amazonaws.com`,
    'kms:EncryptionContext:aws:s3:arn': `arn:aws:s3:::${bucket}/${key}`,
  };
  await access.require('s3', identity, needs, context);
}

// How S3 answers: from a setting that is kept here, or streamed through from the S3 server.

export interface KeptAnswer {
  readonly status: number;
  readonly body: string;
}

async function reply(
  parts: { readonly access: Access; readonly settings: BucketSettings },
  passage: Passage,
  operation: S3Operation,
  answer: KeptAnswer | IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if ('body' in answer) {
    passage.status = answer.status;
    response
      .writeHead(answer.status, answer.body === '' ? {} : { 'content-type': 'application/xml' })
      .end(answer.body);
    return;
  }
  if (operation.name === 'DeleteBucket' && answer.statusCode === 204) parts.settings.forget(operation.bucket);
  await refuseUnlisted(parts.access, passage.identity, operation, answer);
  passage.status = answer.statusCode ?? 502;
  response.writeHead(passage.status, responseHeaders(answer, passage.id));
  if (passage.status < 400) return pipeline(answer, response);
  const refusal = await readAll(answer);
  const code = errorCodeOf(refusal.toString());
  if (code !== undefined) passage.code = code;
  response.end(refusal);
}

/** Whoever may not list a bucket is not told which objects are missing: 403 instead of 404. */
async function refuseUnlisted(
  access: Access,
  identity: Identity | undefined,
  operation: S3Operation,
  answer: IncomingMessage,
): Promise<void> {
  if (
    identity === undefined ||
    identity.kind === 'admin' ||
    answer.statusCode !== 404 ||
    operation.key === ''
  )
    return;
  const need = { action: 's3:ListBucket', resource: `arn:aws:s3:::${operation.bucket}` };
  if ((await access.verdict(identity, need, { 's3:prefix': operation.key })) === 'allowed') return;
  answer.resume();
  throw new AwsError('AccessDenied', 'Access Denied', 403);
}

function responseHeaders(answer: IncomingMessage, id: string): Record<string, string> {
  const headers: Record<string, string> = { 'x-amz-request-id': id };
  for (const [name, value] of Object.entries(answer.headers)) {
    if (name === 'connection' || name === 'keep-alive' || name === 'transfer-encoding' || value === undefined)
      continue;
    if (name !== 'x-amz-request-id') headers[name] = String(value);
  }
  return headers;
}
