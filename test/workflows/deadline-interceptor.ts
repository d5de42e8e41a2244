/**
 * The time-skipping server takes an activity deadline that falls on a whole second for no deadline, and retries for
 * ever. Its clock counts milliseconds, so adding half a millisecond keeps every deadline off a whole second.
 */
import { msToNumber } from '@temporalio/common';

export const interceptors = () => ({
  outbound: [
    {
      scheduleActivity(input, next) {
        const { scheduleToCloseTimeout: timeout } = input.options;
        if (!timeout) return next(input);
        const scheduleToCloseTimeout = Math.floor(msToNumber(timeout)) + 0.5;
        return next({ ...input, options: { ...input.options, scheduleToCloseTimeout } });
      },
    },
  ],
});
