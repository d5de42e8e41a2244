/** The watch of a zone: begun, looked at and ended by people. */
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { duration } from '../../domain/durations.ts';
import { moment } from '../../domain/text/time.ts';
import {
  WATCH_TYPE,
  watchId,
  watchKey,
  watchOptions,
  watchText,
  type KeptWatch,
  type Watched,
  type WatchRules,
} from '../../domain/zone/operations/watch.ts';
import { stateText } from '../../domain/zone/state/witnesses.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { deleteObject, writeText } from '../../connections/zone-store.ts';

type S3 = Pick<AwsClients, 's3'>;

/** What a person is told of it; the rules are absent once it has ended. */
export type WatchState = { readonly zone: string; readonly watched: boolean } & Partial<
  Pick<KeptWatch, 'approvedBy' | keyof WatchRules>
>;

/** Another begins in the place of one that is there: the rules are those of the last who said any. */
export async function beginWatch(client: Client, aws: S3, watch: KeptWatch): Promise<void> {
  await writeText(aws, watch.bucket, watchKey(watch.zone), watchText(watch));
  await client.workflow.start(WATCH_TYPE, watchOptions(watch));
}

/** @returns false where there was none */
export async function endWatch(
  client: Client,
  aws: S3,
  { bucket, zone }: Pick<KeptWatch, 'bucket' | 'zone'>,
  reason: string,
): Promise<boolean> {
  await deleteObject(aws, bucket, watchKey(zone));
  try {
    await client.workflow.getHandle(watchId(zone)).terminate(reason);
    return true;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
}

/** What the watch of a zone says of itself; `null` where nobody watches it. */
export async function readWatch(client: Client, zone: string): Promise<Watched | null> {
  try {
    const { status, memo } = await client.workflow.getHandle(watchId(zone)).describe();
    return status.name === 'RUNNING' ? ((memo?.['watch'] as Watched | undefined) ?? null) : null;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return null;
    throw error;
  }
}

export const rulesText = ({
  afterMs,
  most,
  approvedBy,
}: WatchRules & Pick<KeptWatch, 'approvedBy'>): string =>
  `a machine that is off for ${duration(afterMs)} is replaced, at most ${most} a day, as ${approvedBy} allows`;

/** As people read it, a line each. */
export const watchedLines = (watched: Watched): string[] => [
  rulesText(watched),
  ...watched.off.map(
    (one) =>
      `${one.machine} is ${stateText(one)} since ${moment(one.since)} UTC${because(watched.failed[one.instanceId])}`,
  ),
  ...[watched.because, watched.unhealthy].flatMap((line) => line ?? []),
];

const because = (failure: string | undefined): string =>
  failure === undefined ? '' : `, and was not replaced: ${failure}`;
