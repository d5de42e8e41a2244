import { ActivityCancellationType, type ActivityOptions } from '@temporalio/workflow';

/** A step may be undone only after its activity has closed, so cancellation always waits for the activity. */
const cancellationType = ActivityCancellationType.WAIT_CANCELLATION_COMPLETED;

/** A worker that stalls for twenty seconds keeps its activities. A dead one is detected after this timeout. */
const heartbeatTimeout = '30 seconds';

/**
 * For a resource handler, which makes a few cloud calls. It is retried while the cloud is unavailable or not ready, and
 * after ten minutes the operation asks what to do. The requests inside time out before the activity does.
 */
export const HANDLER_OPTIONS: ActivityOptions = {
  startToCloseTimeout: '2 minutes',
  scheduleToCloseTimeout: '10 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 2, maximumInterval: '20 seconds' },
  cancellationType,
};

/** For a short read or mutation that takes seconds. */
export const SHORT_OPTIONS: ActivityOptions = {
  startToCloseTimeout: '60 seconds',
  scheduleToCloseTimeout: '5 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 2, maximumInterval: '20 seconds' },
  cancellationType,
};

const LONG_RETRIES = {
  startToCloseTimeout: '2 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 1.5, maximumInterval: '15 seconds' },
  cancellationType,
} as const satisfies ActivityOptions;

/**
 * For an undo. If no worker picks it up within minutes, there is none, as on the queue of a zone whose border is down.
 * After an hour of failures the user is asked, because the operation holds the zone lock meanwhile.
 */
export const UNDO_OPTIONS: ActivityOptions = {
  ...LONG_RETRIES,
  scheduleToStartTimeout: '5 minutes',
  scheduleToCloseTimeout: '1 hour',
};

/** For writes of records, manifests and leases. Other operations rely on them, so they are retried for a day. */
export const RECORD_OPTIONS: ActivityOptions = { ...LONG_RETRIES, scheduleToCloseTimeout: '24 hours' };

/**
 * For every wait: the activity throws `NotYet` with its next delay, so that polling adds nothing to the history. Other
 * errors back off gradually, so that an overloaded service is not polled every second.
 *
 * @param giveUpMs deadline of the whole wait
 * @param attemptMs timeout of one attempt; an attempt that does lengthy work sends heartbeats
 */
export const pollingOptions = (giveUpMs: number, attemptMs = 60_000): ActivityOptions => ({
  startToCloseTimeout: attemptMs,
  scheduleToCloseTimeout: giveUpMs,
  heartbeatTimeout,
  retry: { initialInterval: '1 second', backoffCoefficient: 1.1, maximumInterval: '1 minute' },
  cancellationType,
});
