/** Follows what the machines of a bake write into the zone store while they work. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GetObjectCommand, paginateListObjectsV2 } from '@aws-sdk/client-s3';
import { bakePrefix } from '../../domain/image/archive.ts';
import { everything } from '../../domain/pages.ts';
import type { AwsClients } from '../../connections/aws.ts';

export interface LogLines {
  /** Where they come from: the builder's or the tester's folder. */
  readonly source: string;
  readonly lines: readonly string[];
}

const POLL_MS = 2_000;

/**
 * Yields new lines of all logs of a bake until told to stop. A machine writes its log anew each time, longer; what was
 * there already is not said again.
 */
export async function* followBakeLog(
  { s3 }: Pick<AwsClients, 's3'>,
  bucket: string,
  bakeId: string,
  signal: AbortSignal,
): AsyncGenerator<LogLines> {
  const said = new Map<string, { etag: string; length: number; rest: boolean }>();
  for (let last = false; !last;) {
    // Once more after the end, for what was written last.
    last = signal.aborted;
    const prefix = bakePrefix(bakeId);
    const pages = paginateListObjectsV2({ client: s3 }, { Bucket: bucket, Prefix: prefix });
    const objects = await everything(pages, ({ Contents }) => Contents);
    for (const { Key = '', ETag = '' } of objects.filter(({ Key: key }) => key?.endsWith('/log'))) {
      const before = said.get(Key);
      if (before?.etag === ETag && !(last && before.rest)) continue;
      const { Body } = await s3.send(new GetObjectCommand({ Bucket: bucket, Key }));
      const text = (await Body?.transformToString()) ?? '';
      // Only whole lines, so that a line is said once.
      const whole = text.slice(0, last ? undefined : text.lastIndexOf('\n') + 1);
      const lines = whole
        .slice(before?.length ?? 0)
        .split('\n')
        .filter(Boolean);
      said.set(Key, { etag: ETag, length: whole.length, rest: whole.length < text.length });
      if (lines.length > 0) yield { source: Key.slice(prefix.length, -'/log'.length), lines };
    }
    // An abort only ends the sleep early: the loop then polls one last time.
    if (!last) await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}
