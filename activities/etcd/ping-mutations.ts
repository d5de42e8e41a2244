import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { asActivity } from '../runtime/failures.ts';

/** Requests the ping URL of a zone or an attached cluster. Returns `undefined` if it has none. */
export type MonitorPing = (zone: string, signal: AbortSignal) => Promise<Response | undefined>;

const TIMEOUT_MS = 10_000;

export const pingMutations = ({ pingMonitor }: { readonly pingMonitor?: MonitorPing | undefined }) => ({
  /** Tells an outside monitor that a backup is proven. The URL is a secret, so no error quotes it. */
  'backup.ping': asActivity(
    'call the ping URL',
    async ({ zone }: { readonly zone: string }): Promise<void> => {
      const signal = AbortSignal.any([Context.current().cancellationSignal, AbortSignal.timeout(TIMEOUT_MS)]);
      const failure = (why: string): ZonewrightError =>
        new ZonewrightError('CloudUnavailable', `Cannot call the ping URL of ${zone}: ${why}`);
      const response = await pingMonitor?.(zone, signal).catch((error: Error) =>
        Promise.reject(failure(reasonOf(error))),
      );
      await response?.body?.cancel();
      if (response?.ok === false) throw failure(`the server responded with HTTP ${response.status}`);
    },
  ),
});
