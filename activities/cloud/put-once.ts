import { Context } from '@temporalio/activity';
import type { S3Client } from '@aws-sdk/client-s3';
import { isDeepStrictEqual } from 'node:util';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { ObjectMetadata } from '../../domain/stored.ts';
import { isAlreadyThere } from './cloud-errors.ts';
import { jsonOf, overSeen, putObject, readObject, type ObjectName } from './objects.ts';

/**
 * Writes a document where there is none yet. A repeat whose first attempt was written is no conflict.
 *
 * @throws {ZonewrightError} `Conflict` when there is another
 */
export async function putOnce(
  s3: S3Client,
  name: ObjectName,
  content: unknown,
  metadata?: ObjectMetadata,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const text = JSON.stringify(content);
  try {
    await putObject(s3, name, text, { ifNew: true }, { signal, metadata });
  } catch (error) {
    if (!isAlreadyThere(error)) throw error;
    const there = await readObject(s3, name, signal);
    if (there && isDeepStrictEqual(jsonOf(there.text, name), JSON.parse(text))) return;
    throw new ZonewrightError(
      'Conflict',
      `Cannot write "${name.bucket}/${name.key}": there is another document`,
      { cause: error },
    );
  }
}

/**
 * Writes over what was seen and nothing else.
 *
 * @param etag of what was seen; absent where there was nothing
 * @throws {NotYet} where something else was written meanwhile: by an earlier attempt, or another operation
 */
export async function writeSeen(
  s3: S3Client,
  name: ObjectName,
  document: object,
  etag: string | undefined,
): Promise<void> {
  const { cancellationSignal: signal } = Context.current();
  try {
    await putObject(s3, name, JSON.stringify(document), overSeen(etag), { signal });
  } catch (error) {
    if (isAlreadyThere(error)) throw new NotYet(`writing "${name.key}" again: it changed meanwhile`, 500);
    throw error;
  }
}
