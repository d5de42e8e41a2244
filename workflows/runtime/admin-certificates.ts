/**
 * Runs the border activities that need `cluster-admin`. The border of a hardened zone fails such an activity until the
 * workflow passes it a certificate from the `pki` worker. Other borders never fail that way, so their histories have no
 * additional commands. A border cannot start workflows or activities, and so cannot obtain a certificate by itself.
 */
import { msToNumber } from '@temporalio/common';
import {
  ActivityFailure,
  ApplicationFailure,
  scheduleActivity,
  type ActivityOptions,
} from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { ADMIN_CERTIFICATE_NEEDED, ADMIN_ACTIVITIES } from '../../domain/zone/kubernetes/border-rights.ts';
import { isScheduleToStartTimeout } from './failure-types.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';

/** The certificates that this workflow run has obtained, by zone. */
const granted = new Map<string, readonly string[]>();

/** A border that refuses a certificate this new has no use for another: its key is not the certified one. */
const MIN_REGRANT_MS = 10 * MINUTE;

/** Schedules any activity, with a certificate if it needs one. */
export const scheduleWithNeededRights = <T>(
  name: string,
  input: object,
  options: ActivityOptions,
  zone: string | undefined,
): Promise<T> =>
  zone !== undefined && ADMIN_ACTIVITIES.includes(name)
    ? (scheduleWithAdminCertificate(name, input, options, zone) as Promise<T>)
    : scheduleActivity<T>(name, [input], options);

async function scheduleWithAdminCertificate(
  name: string,
  input: object,
  options: ActivityOptions,
  zone: string,
): Promise<unknown> {
  const startedAt = Date.now();
  for (let grantedAt = -Infinity; ; grantedAt = Date.now()) {
    const adminCertificates = granted.get(zone);
    const whole = adminCertificates === undefined ? input : { ...input, adminCertificates };
    try {
      return await scheduleActivity(name, [whole], withTimeSpent(options, Date.now() - startedAt));
    } catch (error) {
      if (!needsCertificate(error) || Date.now() - grantedAt < MIN_REGRANT_MS) throw error;
    }
    granted.set(zone, await requestCertificates(zone));
  }
}

/** Keeps the deadline of a long wait, which could otherwise go from one certificate to the next for ever. */
function withTimeSpent(options: ActivityOptions, spentMs: number): ActivityOptions {
  const { scheduleToCloseTimeout: limit } = options;
  if (limit === undefined || spentMs === 0) return options;
  return { ...options, scheduleToCloseTimeout: Math.max(msToNumber(limit) - spentMs, MINUTE) };
}

const needsCertificate = (error: unknown): boolean =>
  error instanceof ActivityFailure &&
  error.cause instanceof ApplicationFailure &&
  error.cause.type === ADMIN_CERTIFICATE_NEEDED;

async function requestCertificates(zone: string): Promise<readonly string[]> {
  const options: ActivityOptions = {
    ...SHORT_ACTIVITY_OPTIONS,
    taskQueue: TASK_QUEUES.pki,
    scheduleToStartTimeout: '1 minute',
    summary: `making the borders of ${zone} cluster-admin for an hour`,
  };
  try {
    return await scheduleActivity<string[]>('border.grantAdmin', [{ zone }], options);
  } catch (error) {
    if (!isScheduleToStartTimeout(error)) throw error;
    throw ApplicationFailure.nonRetryable(
      `Cannot obtain a cluster-admin certificate for the borders of zone "${zone}": no "pki" Temporal worker is running`,
      'CloudUnavailable',
    );
  }
}
