import { Context } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import {
  holderAllowingScaleUps,
  holdsLock,
  lockManagerWorkflowId,
  type LockRequest,
  type LockState,
} from '../../domain/lock/leases.ts';
import {
  LOCK_MANAGER_MESSAGES,
  LOCK_MANAGER_WORKFLOW_TYPE,
  type LockReply,
  type LockReleaseRequest,
  type PassingRepair,
  type QueuePosition,
} from '../../domain/lock/messages.ts';
import { FRONT_LENGTH, queueCheckSlowdown } from '../../domain/lock/waiting-list.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readLockRecord } from '../cloud/store/locks.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { staleOperationDetector } from './temporal-namespace.ts';
import { getOperationLiveness } from './operation-liveness.ts';
import { passOrPreemptHolders } from './preemption.ts';
import { resetQueries } from './reset-queries.ts';
import { scaleUpMutations } from './scale-up-mutations.ts';
import type { UrgentWaits } from '../../domain/lock/urgency.ts';

/** How often the first operations in the queue recheck their requests, in poll intervals: 20 s by default. */
const QUEUE_CHECK_POLLS = 10;
/** A holder lets a repair pass within seconds, so a repair's first checks come sooner. */
const QUICK_REPAIR_ATTEMPTS = 3;

/** Activities that an operation uses to talk to its zone's lock manager. */
export const lockRequestMutations = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  { pollMs, bucket, quietMs }: { readonly pollMs: number; readonly bucket: string; readonly quietMs: number },
  urgentWaits?: UrgentWaits,
) => ({
  ...scaleUpMutations({ s3 }, temporal, { pollMs, bucket }),
  ...resetQueries({ s3 }, temporal, { bucket, quietMs }),

  /** Requests the zone lock, and requests it again if the lock manager loses the request. Runs until cancelled. */
  'keeper.ask': asActivity('request the zone lock', async (request: LockRequest): Promise<never> => {
    const { attempt } = Context.current().info;
    const requestStatus = attempt === 1 ? undefined : await queryRequestStatus(temporal, request);
    if (requestStatus !== undefined && !request.interrupts && isBehindFront(requestStatus)) {
      // Thousands of operations can wait here, so their check is only the query. A request for which the lock manager
      // has no room may have had no answer, and is told once.
      if (requestStatus.by?.atLeast === true && lastNotifiedHolder() === undefined)
        await notifyHolderChange(temporal, request, requestStatus);
    } else {
      const holding = await rejectStaleOperation({ s3 }, temporal, bucket, request);
      const { revokes, passes } = await passOrPreemptHolders(
        temporal,
        holding,
        request,
        quietMs,
        urgentWaits,
      );
      // The lock manager does not notice by itself that a holder has begun to allow scale-ups.
      const mayShareLease = request.isScaleUp && holderAllowingScaleUps(holding.holders);
      const news = { ...(revokes.length > 0 && { revokes }), ...(passes.length > 0 && { passes }) };
      if (Object.keys(news).length > 0)
        await signalLockManager(temporal, request.zone, LOCK_MANAGER_MESSAGES.ask, { ...request, ...news });
      else if (requestStatus?.inLine === true && !mayShareLease)
        await notifyHolderChange(temporal, request, requestStatus);
      else await signalLockManager(temporal, request.zone, LOCK_MANAGER_MESSAGES.ask, request);
    }
    const position = request.interrupts ? 0 : (requestStatus?.position ?? 0);
    const polls = request.repairs && attempt <= QUICK_REPAIR_ATTEMPTS ? 1 : QUEUE_CHECK_POLLS;
    const delayMs = Math.round(polls * pollMs * queueCheckSlowdown(position));
    throw new NotYet(`waiting for the lock on zone "${request.zone}"`, delayMs);
  }),

  /** Ends the lease of an operation that keeps running, with a request that revokes its own lease and is then dropped. */
  'keeper.yield': asActivity('release the zone lock', async (request: LockRequest): Promise<void> => {
    const { zone, operation } = request;
    const { holding } = await readLockRecord(s3, bucket, zone, Context.current().cancellationSignal);
    if (!holdsLock(holding, request)) return;
    await signalLockManager(temporal, zone, LOCK_MANAGER_MESSAGES.ask, {
      ...request,
      urgent: true,
      revokes: [operation],
    });
    throw new NotYet(`waiting for the lock on zone "${zone}" to be released`, pollMs);
  }),

  /** Waits until a repair that passes the lock holder has ended. Returns true if the repair has succeeded. */
  'keeper.waitForRepair': asActivity('wait for a repair', async (repair: PassingRepair): Promise<boolean> => {
    const { operation, workflowId, firstRunId, machine } = repair;
    const life = (await getOperationLiveness(temporal, [{ ...repair, type: 'NodeReplace' }])).get(operation);
    if (life === 'at work') throw new NotYet(`"${workflowId}" is repairing ${machine}`, pollMs);
    if (life === 'lost') return false;
    return (await temporal.workflow.getHandle(workflowId, firstRunId).describe()).status.name === 'COMPLETED';
  }),

  /** Tells the lock manager that the operation is about to end and no longer needs its lease. */
  'keeper.release': asActivity(
    'release a lease',
    ({ zone, ...release }: LockReleaseRequest & { readonly zone: string }) =>
      signalLockManager(temporal, zone, LOCK_MANAGER_MESSAGES.release, release),
  ),
});

/** @throws {ZonewrightError} `Conflict` if the operation can never get the lock, regardless of who holds it */
async function rejectStaleOperation(
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  temporal: Client,
  bucket: string,
  request: LockRequest,
): Promise<LockState> {
  const signal = Context.current().cancellationSignal;
  const { holding } = await readLockRecord(s3, bucket, request.zone, signal);
  if (holdsLock(holding, request)) return holding;
  const why = await staleOperationDetector({ s3 }, temporal, bucket).whyNever(holding, request, signal);
  if (why !== undefined) throw new ZonewrightError('Conflict', `Cannot lock zone "${request.zone}": ${why}`);
  return holding;
}

/** Signals the zone's lock manager, starting it if it is not running. */
async function signalLockManager(
  temporal: Client,
  zone: string,
  signal: string,
  message: object,
): Promise<void> {
  await temporal.workflow.signalWithStart(LOCK_MANAGER_WORKFLOW_TYPE, {
    workflowId: lockManagerWorkflowId(zone),
    taskQueue: TASK_QUEUES.workflows,
    args: [{ zone }],
    staticSummary: `lock manager for zone ${zone}`,
    signal,
    signalArgs: [message],
  });
}

/** Queries the lock manager for the request's status. Returns `undefined` if no lock manager is running. */
async function queryRequestStatus(
  temporal: Client,
  request: LockRequest,
): Promise<QueuePosition | undefined> {
  const { zone, operation } = request;
  const handle = temporal.workflow.getHandle(lockManagerWorkflowId(zone));
  try {
    // Check the status first, because a terminated workflow still answers queries.
    const { status } = await handle.describe();
    if (status.name !== 'RUNNING') return undefined;
    return await handle.query<QueuePosition, [string, LockRequest]>(
      LOCK_MANAGER_MESSAGES.standing,
      operation,
      request,
    );
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return undefined;
    throw error;
  }
}

const isBehindFront = ({ inLine, position = 0 }: QueuePosition): boolean =>
  inLine && position >= FRONT_LENGTH;

const lastNotifiedHolder = (): string | undefined =>
  (lastHeartbeatDetails() as { by?: string } | undefined)?.by;

/** Tells a queued operation about a new lock holder. The lock manager only notifies the front of the queue. */
async function notifyHolderChange(
  temporal: Client,
  { operation, workflowId }: LockRequest,
  { by }: QueuePosition,
): Promise<void> {
  const holder = JSON.stringify(by);
  if (by === undefined || lastNotifiedHolder() === holder) return;
  const answer: LockReply = { operation, kind: 'in line', by };
  await temporal.workflow.getHandle(workflowId).signal(LOCK_MANAGER_MESSAGES.answer, answer);
  sendHeartbeat({ ...(lastHeartbeatDetails() as object | undefined), by: holder });
}
