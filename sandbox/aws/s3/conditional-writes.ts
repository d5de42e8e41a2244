/**
 * Corrects the S3 server's conditional writes after a delete. The server compares a condition with the object below a
 * delete marker, whereas S3 treats that key as absent. Writes to keys that were never deleted need no further request.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html#conditional-error-response
 */
import type { IncomingMessage } from 'node:http';
import pLimit from 'p-limit';
import { AwsError } from '../proxy/call.ts';
import { readMessageBody } from '../proxy/forwarding.ts';
import { isXmlObject, parseXml, xmlText } from '../proxy/xml.ts';
import { objectsToDelete, type S3Operation } from './operations.ts';
import type { S3Request, S3Server } from './server.ts';

const WRITES = new Set(['PutObject', 'CopyObject', 'CompleteMultipartUpload']);

export class ConditionalWrites {
  readonly #server: S3Server;
  /** `bucket/key` of each object that was deleted without a version id, and so may have a delete marker. */
  readonly #deleted = new Set<string>();
  /** Ids of the multipart uploads that were open when their key was deleted. */
  readonly #overtaken = new Set<string>();
  /** Makes the check for a delete marker and the write one step. */
  readonly #writes = pLimit(1);

  constructor(server: S3Server) {
    this.#server = server;
  }

  /** Forwards a request to the S3 server. */
  async send(operation: S3Operation, request: S3Request): Promise<IncomingMessage> {
    const { name, bucket, key } = operation;
    if (name === 'CompleteMultipartUpload') await this.#requireOpenUpload(request);
    if (WRITES.has(name) && this.#deleted.has(`${bucket}/${key}`)) {
      // A client that stalls while it sends the body must not block other writes.
      const body = Buffer.isBuffer(request.body)
        ? request.body
        : await readMessageBody(request.body as IncomingMessage);
      return this.#writes(() => this.#writeDeletedKey(operation, { ...request, body }));
    }
    const response = await this.#server.send(request);
    if ((response.statusCode ?? 502) < 300)
      for (const deleted of keysDeletedWithoutVersion(operation, request))
        await this.#recordDelete(bucket, deleted);
    return response;
  }

  async #writeDeletedKey({ bucket }: S3Operation, request: S3Request): Promise<IncomingMessage> {
    const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch, ...headers } = request.headers;
    const isAbsent =
      (ifMatch ?? ifNoneMatch) !== undefined &&
      (await this.#read('HEAD', request.path)).status === 404 &&
      (await this.#read('HEAD', `/${bucket}`)).status === 200;
    if (!isAbsent) return this.#server.send(request);
    if (ifMatch !== undefined) throw new AwsError('NoSuchKey', 'The specified key does not exist.', 404);
    return this.#server.send({ ...request, headers });
  }

  async #recordDelete(bucket: string, key: string): Promise<void> {
    this.#deleted.add(`${bucket}/${key}`);
    const { body } = await this.#read('GET', `/${bucket}`, { uploads: '', prefix: key });
    for (const upload of [parseXml(String(body)).fields['Upload']].flat().filter(isXmlObject))
      if (xmlText(upload, 'Key') === key) this.#overtaken.add(xmlText(upload, 'UploadId') ?? '');
  }

  /**
   * The S3 server completes any upload id if the key exists. AWS has been recorded to repeat its first answer for a
   * completed upload, and to accept its abort. The sandbox follows the documentation, which gives `NoSuchUpload` for both.
   * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html
   */
  async #requireOpenUpload({ path, query, headers }: S3Request): Promise<void> {
    const uploadId = query.get('uploadId') ?? '';
    const { body } = await this.#read('GET', path, { uploadId, 'max-parts': '1' });
    if (body.includes('<Code>NoSuchUpload<'))
      throw new AwsError('NoSuchUpload', 'The specified multipart upload does not exist.', 404);
    if (headers['if-none-match'] !== undefined && this.#overtaken.has(uploadId))
      throw new AwsError('ConditionalRequestConflict', 'The key was deleted during the upload.', 409);
  }

  #read(method: string, path: string, query: Record<string, string> = {}) {
    return this.#server.sendBuffered({ method, path, query: new URLSearchParams(query), headers: {} });
  }
}

function keysDeletedWithoutVersion({ name, key }: S3Operation, { query, body }: S3Request): string[] {
  if (name === 'DeleteObject') return query.has('versionId') ? [] : [key];
  if (name !== 'DeleteObjects' || !Buffer.isBuffer(body)) return [];
  return objectsToDelete(body).flatMap(({ Key = '', VersionId }) => (VersionId === undefined ? [Key] : []));
}
