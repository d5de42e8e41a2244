/** What the steps of an import from the replica share. */
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { CopyRecord } from '../../domain/backups/replica.ts';

/** One import: the copy, and the clients of both buckets. */
export interface Import {
  readonly context: ZonewrightContext;
  readonly aws: AwsClients;
  readonly bucket: string;
  readonly replica: AwsClients;
  readonly record: CopyRecord;
  readonly folder: string;
}

const ANOTHER_COPY = 'another copy; "zonewright etcd backups ZONE --replica" lists them';

export const refusal = (
  backup: string,
  problem: string,
  expectation = ANOTHER_COPY,
  cause?: unknown,
): ClientError =>
  new ClientError('refused', `Cannot import backup "${backup}": ${problem}`, { expectation, cause });

export function assertChecksum(backup: string, what: string, actual: string, expected: string): void {
  if (actual !== expected)
    throw refusal(backup, `the copy is damaged: its ${what} has SHA-256 ${actual} instead of ${expected}`);
}
