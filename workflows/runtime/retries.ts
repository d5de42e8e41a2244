import { ActivityCancellationType, type ActivityOptions } from '@temporalio/workflow';

/** An operation undoes a step only after its do has closed, so cancellation always waits for the activity. */
const cancellationType = ActivityCancellationType.WAIT_CANCELLATION_COMPLETED;

/** A worker that stands still for twenty seconds comes back to its activities; one that is dead is missed after this. */
const heartbeatTimeout = '30 seconds';

/**
 * One effect: a few cloud calls. Retried while the cloud is unavailable or not ready; after ten minutes without
 * success the operation asks what to do. The requests inside time out before the activity does.
 */
export const EFFECT: ActivityOptions = {
  startToCloseTimeout: '2 minutes',
  scheduleToCloseTimeout: '10 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 2, maximumInterval: '20 seconds' },
  cancellationType,
};

/** A look-up: seconds. */
export const LOOK: ActivityOptions = {
  startToCloseTimeout: '60 seconds',
  scheduleToCloseTimeout: '5 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 2, maximumInterval: '20 seconds' },
  cancellationType,
};

const patiently = {
  startToCloseTimeout: '2 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 1.5, maximumInterval: '15 seconds' },
  cancellationType,
} as const satisfies ActivityOptions;

/**
 * An undo: somebody takes it up within minutes or is not there, as on the queue of a zone whose border is dead. After an
 * hour without success it is asked about, since nobody else can work on the zone meanwhile.
 */
export const UNDO: ActivityOptions = {
  ...patiently,
  scheduleToStartTimeout: '5 minutes',
  scheduleToCloseTimeout: '1 hour',
};

/** What is written down: records, manifests, leases. Without it others would be misled, so it is tried for a day. */
export const WRITE: ActivityOptions = { ...patiently, scheduleToCloseTimeout: '24 hours' };

/**
 * The one way to wait: an activity that throws `NotYet` with its next delay, so that retries add nothing to the
 * history. `giveUpMs` is the deadline after which the operation decides; an attempt that does more than look says by
 * `attemptMs` how long it may take, and beats meanwhile. Where a look fails, the pauses grow with the time that it lasts: who has
 * too much to do is not asked every second.
 */
export const wait = (giveUpMs: number, attemptMs = 60_000): ActivityOptions => ({
  startToCloseTimeout: attemptMs,
  scheduleToCloseTimeout: giveUpMs,
  heartbeatTimeout,
  retry: { initialInterval: '1 second', backoffCoefficient: 1.1, maximumInterval: '1 minute' },
  cancellationType,
});
