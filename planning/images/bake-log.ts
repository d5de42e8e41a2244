/** Follows the logs that a bake's builder and tester machines write to the zone store. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GetObjectCommand, paginateListObjectsV2 } from '@aws-sdk/client-s3';
import { bakePrefix } from '../../domain/image/archive.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { AwsClients } from '../../connections/aws.ts';

export interface BakeLogLines {
  /** Which machine wrote the lines, the builder or the tester, as the name of its folder in the zone store. */
  readonly source: string;
  readonly lines: readonly string[];
}

const POLL_MS = 2_000;

/**
 * Yields the new lines of a bake's logs until `signal` is aborted. A machine uploads its whole log each time, so lines
 * that were already yielded are skipped.
 */
export async function* followBakeLog(
  { s3 }: Pick<AwsClients, 's3'>,
  bucket: string,
  bakeId: string,
  signal: AbortSignal,
): AsyncGenerator<BakeLogLines> {
  const progress = new Map<string, { etag: string; length: number; rest: boolean }>();
  for (let last = false; !last;) {
    // Poll once more after the abort, to get the final lines.
    last = signal.aborted;
    const prefix = bakePrefix(bakeId);
    const pages = paginateListObjectsV2({ client: s3 }, { Bucket: bucket, Prefix: prefix });
    const objects = await collectPages(pages, ({ Contents }) => Contents);
    for (const { Key = '', ETag = '' } of objects.filter(({ Key: key }) => key?.endsWith('/log'))) {
      const before = progress.get(Key);
      if (before?.etag === ETag && !(last && before.rest)) continue;
      const { Body } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key }));
      const text = (await Body?.transformToString()) ?? '';
      // Hold back an incomplete last line, so that each line is yielded once.
      const whole = text.slice(0, last ? undefined : text.lastIndexOf('\n') + 1);
      const lines = whole
        .slice(before?.length ?? 0)
        .split('\n')
        .filter(Boolean);
      progress.set(Key, { etag: ETag, length: whole.length, rest: whole.length < text.length });
      if (lines.length > 0) yield { source: Key.slice(prefix.length, -'/log'.length), lines };
    }
    // An abort only ends the sleep early: the loop then polls one last time.
    if (!last) await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}
