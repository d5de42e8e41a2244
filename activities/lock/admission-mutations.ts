import { Context } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client, type WorkflowHandle } from '@temporalio/client';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { isHolder, keeperId, type AdmissionRequest } from '../../domain/lock/leases.ts';
import {
  KEEPER_MESSAGES,
  KEEPER_TYPE,
  type Answer,
  type Release,
  type Standing,
} from '../../domain/lock/messages.ts';
import { QUEUES } from '../../domain/queues.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readHolding } from '../cloud/store/locks.ts';
import { asActivity } from '../runtime/failures.ts';
import { beat } from '../runtime/heartbeat.ts';
import { formerTimes } from './temporal-namespace.ts';

/** How soon those in line look again, in polls of the cloud: 20 s at the usual pace, more when it takes long. */
const LINE_LOOK_POLLS = 10;

/** What operations tell the keeper of a zone. */
export const admissionMutations = (
  { s3 }: Pick<Clients, 's3'>,
  temporal: Client,
  { pollMs, bucket }: { readonly pollMs: number; readonly bucket: string },
) => ({
  /** Asks for admission, and asks again whenever the keeper has forgotten; it ends by being cancelled. */
  'keeper.ask': asActivity('ask for admission', async (request: AdmissionRequest): Promise<never> => {
    await mustBeOfNow({ s3 }, temporal, bucket, request);
    const standing = Context.current().info.attempt === 1 ? undefined : await standingOf(temporal, request);
    if (standing?.inLine === true) await tellChange(temporal, request, standing);
    else await tellKeeper(temporal, request.zone, KEEPER_MESSAGES.ask, request);
    throw new NotYet(`waiting for admission to zone "${request.zone}"`, LINE_LOOK_POLLS * pollMs);
  }),

  'keeper.release': asActivity(
    'release a lease',
    ({ zone, ...release }: Release & { readonly zone: string }) =>
      tellKeeper(temporal, zone, KEEPER_MESSAGES.release, release),
  ),
});

/** @throws {ZonewrightError} `Conflict` for an operation that never comes in, whoever keeps the zone */
async function mustBeOfNow(
  { s3 }: Pick<Clients, 's3'>,
  temporal: Client,
  bucket: string,
  request: AdmissionRequest,
): Promise<void> {
  const signal = Context.current().cancellationSignal;
  const { holding } = await readHolding(s3, bucket, request.zone, signal);
  if (isHolder(holding, request)) return;
  const why = await formerTimes({ s3 }, temporal, bucket).whyNever(holding, request, signal);
  if (why !== undefined)
    throw new ZonewrightError('Conflict', `Cannot work on zone "${request.zone}": ${why}`);
}

/** Starts the keeper where none is at work. */
async function tellKeeper(temporal: Client, zone: string, signal: string, message: object): Promise<void> {
  await temporal.workflow.signalWithStart(KEEPER_TYPE, {
    workflowId: keeperId(zone),
    taskQueue: QUEUES.workflows,
    args: [{ zone }],
    staticSummary: `admits operations to zone ${zone}, one at a time`,
    signal,
    signalArgs: [message],
  });
}

/** Where the keeper that is at work has put a request; `undefined` when none is. */
async function standingOf(
  temporal: Client,
  { zone, operation }: AdmissionRequest,
): Promise<Standing | undefined> {
  const handle = temporal.workflow.getHandle(keeperId(zone));
  try {
    // One that was terminated would still answer.
    const { status, runId, raw } = await handle.describe();
    if (status.name !== 'RUNNING') return undefined;
    const isFailing = (raw.pendingWorkflowTask?.attempt ?? 0) > 1;
    if (isFailing && (await endIfOfFirstRelease(temporal.workflow.getHandle(keeperId(zone), runId))))
      return undefined;
    return await handle.query<Standing, [string]>(KEEPER_MESSAGES.standing, operation);
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

/**
 * Today's code cannot replay a keeper that 0.1.0 started, so that keeper would admit no operation.
 * Only 0.1.0 ran the keeper's activities on the queue `aws`. Terminating a keeper loses nothing: the lock is in the zone store.
 */
async function endIfOfFirstRelease(keeper: WorkflowHandle): Promise<boolean> {
  const { events } = await keeper.fetchHistory();
  const isOld = events?.some(
    (event) => event.activityTaskScheduledEventAttributes?.taskQueue?.name === QUEUES.aws,
  );
  if (isOld) await keeper.terminate('started by zonewright 0.1.0; a new keeper takes over');
  return isOld === true;
}

/** The keeper tells only those at the front of the line; the others hear of a new holder here. */
async function tellChange(
  temporal: Client,
  { operation, workflowId }: AdmissionRequest,
  { by }: Standing,
): Promise<void> {
  const { heartbeatDetails } = Context.current().info;
  const seen = JSON.stringify(by);
  if (by === undefined || (heartbeatDetails as { by?: string } | undefined)?.by === seen) return;
  const answer: Answer = { operation, kind: 'in line', by };
  await temporal.workflow.getHandle(workflowId).signal(KEEPER_MESSAGES.answer, answer);
  beat({ by: seen });
}
