/** S3 as clients see it: confined to what the caller may do, streamed through to the S3 server. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Access } from './access.ts';
import { AwsError } from './call.ts';
import type { Identity } from './call.ts';
import type { Faults } from './faults.ts';
import type { Identities } from './identity.ts';
import { readAll } from './passage.ts';
import type { Passage } from './passage.ts';
import { refuseCopy } from './s3-copies.ts';
import { requireKey } from './s3-keys.ts';
import { deletions, listContext, s3Operation } from './s3-operations.ts';
import type { S3Operation } from './s3-operations.ts';
import { reply } from './s3-reply.ts';
import type { KeptAnswer } from './s3-reply.ts';
import type { S3Server } from './s3-server.ts';
import { settingOf } from './s3-settings.ts';
import type { BucketSettings } from './s3-settings.ts';
import { UNSIGNED_PAYLOAD } from './signature.ts';
import type { SignatureClaim } from './signature.ts';
import { strike } from './striking.ts';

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
