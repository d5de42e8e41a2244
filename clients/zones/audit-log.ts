/** Reads a zone's audit log from the zone store. That needs neither the zone's machines nor its manifest. */
import { GetObjectCommand, paginateListObjectsV2 } from '@aws-sdk/client-s3';
import { gunzipSync } from 'node:zlib';
import pMap from 'p-map';
import type { AwsClients } from '../../connections/aws.ts';
import { parseAuditEvents, type AuditEvent } from '../../domain/logs/audit-events.ts';
import { auditLogPrefix, auditObjectTime } from '../../domain/store/audit-log.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';

export interface AuditLogQuery {
  readonly bucket: string;
  readonly zone: string;
  readonly since: Date;
  readonly matches: (event: AuditEvent) => boolean;
  /** Called for an object that is not gzipped text. The others are still read. */
  readonly onUnreadable: (key: string) => void;
}

/** Returns the matching events of all directors, oldest first. */
export async function readAuditLog(
  { s3 }: Pick<AwsClients, 's3'>,
  { bucket: Bucket, zone, since, matches, onUnreadable }: AuditLogQuery,
): Promise<AuditEvent[]> {
  const Prefix = auditLogPrefix(zone);
  // A director can upload an event twice.
  const events = new Map<string, AuditEvent>();
  const read = async (Key: string): Promise<void> => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
    const text = gunzipOrUndefined((await Body?.transformToByteArray()) ?? new Uint8Array());
    if (text === undefined) return onUnreadable(Key);
    for (const event of parseAuditEvents(text))
      if (new Date(event.stageTimestamp) >= since && matches(event)) events.set(identityOf(event), event);
  };
  // An object is named after the time of its upload, which is later than all its events.
  const request = { Bucket, Prefix, StartAfter: Prefix + auditObjectTime(since) };
  for await (const { Contents = [] } of paginateListObjectsV2({ client: s3 }, request))
    await pMap(Contents, ({ Key = '' }) => read(Key), BOUNDED_CONCURRENCY);
  return [...events.values()].toSorted((a, b) => a.stageTimestamp.localeCompare(b.stageTimestamp));
}

/** The id alone is not enough, because a client can choose it with the header `Audit-ID`. */
const identityOf = ({ auditID, stage, stageTimestamp }: AuditEvent): string =>
  `${auditID} ${stage} ${stageTimestamp}`;

function gunzipOrUndefined(bytes: Uint8Array): string | undefined {
  try {
    return gunzipSync(bytes).toString();
  } catch {
    return undefined;
  }
}
