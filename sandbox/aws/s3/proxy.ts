/** Authorizes S3 requests, adds checks that the S3 server lacks, and streams requests and responses through. */
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import type { Authorizer } from '../iam/access.ts';
import { AwsError, type CallerIdentity } from '../proxy/call.ts';
import type { Faults } from '../proxy/faults.ts';
import type { Identities } from '../iam/identity.ts';
import { readMessageBody, type RequestState } from '../proxy/forwarding.ts';
import { errorCodeOf } from '../proxy/errors.ts';
import {
  permissionsForDeleteObjects,
  conditionKeysOfS3ListRequest,
  s3Operation,
  type S3Operation,
} from './operations.ts';
import type { ConditionalWrites } from './conditional-writes.ts';
import type { ObjectKeyStates } from './key-states.ts';
import type { S3Request, S3Server } from './server.ts';
import { bucketSettingName, type BucketSettings } from './settings.ts';
import { UNSIGNED_PAYLOAD, type ParsedSignature } from '../iam/signature.ts';
import { runWithFaults } from '../proxy/fault-injection.ts';

export interface S3ProxyDependencies {
  readonly identities: Identities;
  readonly access: Authorizer;
  readonly faults: Faults;
  readonly server: S3Server;
  readonly settings: BucketSettings;
  readonly writes: ConditionalWrites;
  readonly keyStates: ObjectKeyStates;
  /** Maximum size of a single copy request. */
  readonly copyBytes: number;
}

/** Handles one S3 request and records its outcome for the call log. */
export async function handleS3Request(
  parts: S3ProxyDependencies,
  state: RequestState,
  claim: ParsedSignature,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const signed = { ...state };
  // https://docs.aws.amazon.com/AmazonS3/latest/userguide/VirtualHosting.html
  const [, bucket] = /^(.+)\.s3\.[\w-]+\.amazonaws\.com$/.exec(request.headers.host ?? '') ?? [];
  if (bucket !== undefined) state.path = `/${bucket}${state.path}`;
  const { path, query } = state;
  const method = request.method ?? 'GET';
  const operation = s3Operation(method, path, query, request.headers);
  state.action = operation.name;
  const identity = verify(parts.identities, signed, claim, request);
  state.identity = identity;
  if (handleForeignBucket(operation, request, response)) return;
  requireOwner(identity, request);
  requireRegion(parts.settings, operation, claim);
  const effects = parts.faults.match('s3', operation.name, (name) =>
    name === 'bucket' ? operation.bucket : name === 'key' ? operation.key : (query.get(name) ?? undefined),
  );
  state.fault = effects[0]?.kind;
  let body: IncomingMessage | Buffer = request;
  if (operation.name === 'DeleteObjects') body = await readMessageBody(request);
  const needs = Buffer.isBuffer(body) ? permissionsForDeleteObjects(operation, body) : operation.needs;
  await parts.access.require('s3', identity, needs, conditionKeysOf(request, query));
  await requireKey(parts, identity, operation, claim);
  const result = await runWithFaults({
    service: 's3',
    effects,
    socket: request.socket,
    detach: async () => void (body = Buffer.isBuffer(body) ? body : await readMessageBody(request)),
    work: async () => {
      const setting = bucketSettingName(operation.key, query);
      if (setting !== undefined)
        return handleSettingRequest(parts, operation, method, setting, await readMessageBody(request));
      if (operation.name === 'CreateBucket') return createBucket(parts, operation, request, claim);
      await checkCopy(parts.server, operation, path, request.headers, parts.copyBytes);
      return forward(parts, operation, { method, path, query, headers: request.headers, body }, claim);
    },
    discard: async (discarded) => {
      if ('body' in discarded) return;
      discarded.resume();
      await new Promise((resolve) => discarded.once('close', resolve));
    },
  });
  await reply(parts, state, operation, result, response);
}

async function forward(
  { writes, keyStates }: S3ProxyDependencies,
  operation: S3Operation,
  request: S3Request,
  { region }: ParsedSignature,
): Promise<BufferedResponse | IncomingMessage> {
  const kmsKey = await keyStates.checkWrite(operation, request.headers, region);
  const response = await writes.send(operation, request);
  if ((response.statusCode ?? 502) >= 300) return response;
  if (operation.name === 'DeleteObjects')
    return { status: 200, body: withUnknownVersions(String(await readMessageBody(response))) };
  await keyStates.checkResponse(operation, response.headers, kmsKey).catch((error: unknown) => {
    response.resume();
    throw error;
  });
  return response;
}

/** DeleteObjects reports an unknown version as `NoSuchVersion`, although DeleteObject gives `InvalidArgument`. */
const withUnknownVersions = (result: string): string =>
  result.replaceAll(/<Error>.*?<\/Error>/gs, (entry) =>
    entry.includes('Invalid version id')
      ? entry
          .replace('>InvalidArgument<', '>NoSuchVersion<')
          .replace(/Invalid version id[^<]*/, 'The specified version does not exist.')
      : entry,
  );

/** Reads an object by its public URL, as an anonymous client. Returns `undefined` if S3 would refuse. */
export async function readPublicObject(
  { server, settings }: S3ProxyDependencies,
  url: string,
): Promise<string | undefined> {
  const [, bucket = '', key = ''] = /^https:\/\/([^./]+)\.s3\.[\w-]+\.amazonaws\.com\/(.+)$/.exec(url) ?? [];
  if (!settings.isPublic(bucket, key)) return undefined;
  const { status, body } = await server.sendBuffered({
    method: 'GET',
    path: `/${bucket}/${key}`,
    query: new URLSearchParams(),
    headers: {},
  });
  return status === 200 ? body.toString() : undefined;
}

/** Names of simulated buckets that belong to other accounts or regions. S3 bucket names are global. */
export const FOREIGN_BUCKETS = {
  private: 'backups',
  public: 'public-data',
  otherRegion: 'zones-in-ireland',
} as const;

/**
 * Responds to a request for a bucket of another account or region as S3 does, in most cases by throwing an error.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadBucket.html
 *
 * @returns true if it sent the response
 */
function handleForeignBucket(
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
 * Throws `AccessDenied` if the request expects a bucket owner other than the sandbox's account. The proxy checks
 * this itself, because the S3 server behind it has a different owner id.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-owner-condition.html
 */
function requireOwner({ arn }: CallerIdentity, { headers }: IncomingMessage): void {
  const expected = headers['x-amz-expected-bucket-owner'];
  if (expected === undefined || expected === arn.split(':')[4]) return;
  throw new AwsError('AccessDenied', 'Access Denied', 403);
}

/**
 * Refuses a request to one region for a bucket that was created in another.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/Redirects.html
 */
function requireRegion(settings: BucketSettings, { bucket }: S3Operation, { region }: ParsedSignature): void {
  if ((settings.regionOf(bucket) ?? region) === region) return;
  throw new AwsError('PermanentRedirect', 'The bucket must be addressed using its own endpoint.', 301);
}

/**
 * Creates a bucket in any region. The S3 server has only one, so the proxy keeps the location constraint. In us-east-1,
 * the owner of a bucket can create it again.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html#API_CreateBucket_Errors
 */
async function createBucket(
  { server, settings }: S3ProxyDependencies,
  { bucket }: S3Operation,
  request: IncomingMessage,
  claim: ParsedSignature,
): Promise<BufferedResponse | IncomingMessage> {
  const [, region] = /<LocationConstraint>([^<]+)</.exec(String(await readMessageBody(request))) ?? [];
  const headers = Object.entries(request.headers).filter(([name]) => name.startsWith('x-amz-bucket-'));
  const created = await server.send({
    method: 'PUT',
    path: `/${bucket}`,
    query: new URLSearchParams(),
    headers: Object.fromEntries(headers),
  });
  if (created.statusCode === 200 && region !== undefined) settings.setRegion(bucket, region);
  if (created.statusCode !== 409 || (region ?? claim.region) !== 'us-east-1') return created;
  created.resume();
  return { status: 200, body: '' };
}

function verify(
  identities: Identities,
  state: RequestState,
  claim: ParsedSignature,
  request: IncomingMessage,
): CallerIdentity {
  const payloadHash = String(request.headers['x-amz-content-sha256'] ?? UNSIGNED_PAYLOAD);
  const identity = identities.verify(claim, {
    method: request.method ?? 'GET',
    path: state.path,
    query: state.query,
    headers: request.headers,
    payloadHash: claim.expires === undefined ? payloadHash : UNSIGNED_PAYLOAD,
  });
  if (payloadHash.startsWith('STREAMING-AWS4-')) {
    // Each chunk is signed with the caller's key, so a proxy cannot re-sign the request.
    throw new AwsError(
      'NotImplemented',
      `Chunk signatures ("${payloadHash}") are not supported in the sandbox`,
      501,
    );
  }
  return identity;
}

async function handleSettingRequest(
  parts: S3ProxyDependencies,
  { bucket }: S3Operation,
  method: string,
  setting: string,
  body: Buffer,
): Promise<BufferedResponse> {
  const head = await parts.server.sendBuffered({
    method: 'HEAD',
    path: `/${bucket}`,
    query: new URLSearchParams(),
    headers: {},
  });
  if (head.status === 404) throw new AwsError('NoSuchBucket', 'The specified bucket does not exist', 404);
  return parts.settings.handle(method, bucket, setting, body.toString());
}

/**
 * Enforces the copy size limit and the If-None-Match precondition, which the S3 server does not.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html
 */
async function checkCopy(
  server: S3Server,
  { name }: S3Operation,
  path: string,
  headers: IncomingHttpHeaders,
  maxBytes: number,
): Promise<void> {
  if (name !== 'CopyObject' && name !== 'UploadPartCopy') return;
  if (name === 'CopyObject' && headers['if-none-match'] === '*') await refuseOverwriting(server, path);
  const range = /^bytes=(\d+)-(\d+)$/.exec(String(headers['x-amz-copy-source-range']));
  const bytes = range === null ? await sizeOf(server, headers) : Number(range[2]) - Number(range[1]) + 1;
  if (bytes <= maxBytes) return;
  const message = `The specified copy source is larger than the maximum allowable size for a copy source: ${maxBytes}`;
  throw new AwsError('InvalidRequest', message);
}

const head = (server: S3Server, path: string, query = '') =>
  server.sendBuffered({ method: 'HEAD', path, query: new URLSearchParams(query), headers: {} });

async function refuseOverwriting(server: S3Server, path: string): Promise<void> {
  if ((await head(server, path)).status === 404) return;
  const message = 'At least one of the pre-conditions you specified did not hold';
  throw new AwsError('PreconditionFailed', message, 412);
}

async function sizeOf(server: S3Server, headers: IncomingHttpHeaders): Promise<number> {
  const [source = '', query] = String(headers['x-amz-copy-source']).replace(/^\//, '').split('?');
  // Slashes in the key may also be URL-encoded.
  const path = decodeURIComponent(source).split('/').map(encodeURIComponent).join('/');
  return Number((await head(server, `/${path}`, query)).headers['content-length'] ?? 0);
}

/*
 * For a bucket encrypted with a customer-managed key, S3 calls KMS with the caller's permissions.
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
  readonly access: Authorizer;
  readonly settings: BucketSettings;
}

/** @throws {AwsError} `AccessDenied` if the caller is not allowed to use the bucket's KMS key */
async function requireKey(
  { access, settings }: Parts,
  identity: CallerIdentity,
  { name, bucket, key }: S3Operation,
  { region }: ParsedSignature,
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

/** A response that the proxy has written, as opposed to one streamed from the S3 server. */
export interface BufferedResponse {
  readonly status: number;
  readonly body: string;
}

async function reply(
  parts: S3ProxyDependencies,
  state: RequestState,
  operation: S3Operation,
  result: BufferedResponse | IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if ('body' in result) {
    state.status = result.status;
    response
      .writeHead(result.status, result.body === '' ? {} : { 'content-type': 'application/xml' })
      .end(result.body);
    return;
  }
  if (operation.name === 'DeleteBucket' && result.statusCode === 204)
    parts.settings.removeBucket(operation.bucket);
  await hideMissingObject(parts, state.identity, operation, result);
  state.status = result.statusCode ?? 502;
  const region = operation.name === 'HeadBucket' ? parts.settings.regionOf(operation.bucket) : undefined;
  const located = region === undefined ? {} : { 'x-amz-bucket-region': region };
  response.writeHead(state.status, { ...responseHeaders(result, state.id), ...located });
  if (state.status < 400) return pipeline(result, response);
  const errorBody = await readMessageBody(result);
  const code = errorCodeOf(errorBody.toString());
  if (code !== undefined) state.code = code;
  response.end(errorBody);
}

/** S3 hides missing objects from callers that cannot list the bucket: they get 403 instead of 404. */
async function hideMissingObject(
  { access, server }: S3ProxyDependencies,
  identity: CallerIdentity | undefined,
  operation: S3Operation,
  result: IncomingMessage,
): Promise<void> {
  if (
    identity === undefined ||
    identity.kind === 'admin' ||
    result.statusCode !== 404 ||
    operation.key === ''
  )
    return;
  const need = { action: 's3:ListBucket', resource: `arn:aws:s3:::${operation.bucket}` };
  if ((await access.verdict(identity, need, { 's3:prefix': operation.key })) === 'allowed') return;
  // A missing bucket is reported to every caller.
  if ((await head(server, `/${operation.bucket}`)).status === 404) return;
  result.resume();
  throw new AwsError('AccessDenied', 'Access Denied', 403);
}

function responseHeaders(result: IncomingMessage, id: string): Record<string, string> {
  const headers: Record<string, string> = { 'x-amz-request-id': id };
  for (const [name, value] of Object.entries(result.headers)) {
    if (name === 'connection' || name === 'keep-alive' || name === 'transfer-encoding' || value === undefined)
      continue;
    if (name !== 'x-amz-request-id') headers[name] = String(value);
  }
  return headers;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes-enforce.html */
function conditionKeysOf({ headers }: IncomingMessage, query: URLSearchParams): Record<string, string> {
  const ifNoneMatch = headers['if-none-match'];
  return { ...conditionKeysOfS3ListRequest(query), ...(ifNoneMatch && { 's3:if-none-match': ifNoneMatch }) };
}
