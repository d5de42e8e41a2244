import { ActivityCancellationType, type ActivityOptions } from '@temporalio/workflow';

/** Cancellation waits for the activity to finish, because a step must not be undone while its activity still runs. */
const cancellationType = ActivityCancellationType.WAIT_CANCELLATION_COMPLETED;

/** Detects a dead Temporal worker, but is long enough that a twenty-second stall does not time out its activities. */
const heartbeatTimeout = '30 seconds';

/**
 * Activity options for a resource handler, which makes a few AWS calls. It is retried for ten minutes while AWS is
 * unavailable or not ready; then the operation asks the user. Each AWS request times out before the activity does.
 */
export const RESOURCE_HANDLER_ACTIVITY_OPTIONS: ActivityOptions = {
  startToCloseTimeout: '2 minutes',
  scheduleToCloseTimeout: '10 minutes',
  heartbeatTimeout,
  retry: { initialInterval: '500 milliseconds', backoffCoefficient: 2, maximumInterval: '20 seconds' },
  cancellationType,
};

export const SHORT_GIVE_UP_MS = 5 * 60_000;

/** Activity options for a query or mutation that takes only seconds. */
export const SHORT_ACTIVITY_OPTIONS: ActivityOptions = {
  startToCloseTimeout: '60 seconds',
  scheduleToCloseTimeout: SHORT_GIVE_UP_MS,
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
 * Activity options for an undo. If no worker picks it up within five minutes, the task queue is assumed to have none, as
 * when a zone's border is down. After an hour of failures the user is asked, because the zone lock is held meanwhile.
 */
export const UNDO_ACTIVITY_OPTIONS: ActivityOptions = {
  ...LONG_RETRIES,
  scheduleToStartTimeout: '5 minutes',
  scheduleToCloseTimeout: '1 hour',
};

/** Activity options for writing records, manifests and leases. Other operations rely on them, so retries last a day. */
export const STATE_WRITE_ACTIVITY_OPTIONS: ActivityOptions = {
  ...LONG_RETRIES,
  scheduleToCloseTimeout: '24 hours',
};

/**
 * Returns the activity options for polling. The activity throws `NotYet` with its next retry delay, so polling adds no
 * history events. Other errors back off gradually, so that an overloaded service is not polled every second.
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
