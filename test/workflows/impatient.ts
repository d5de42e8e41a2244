/** Shortens schedule-to-start timeouts to seconds, because the real server cannot skip time. */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

export const interceptors: WorkflowInterceptorsFactory = () => ({
  outbound: [
    {
      scheduleActivity: (input, next) =>
        next(
          input.options.scheduleToStartTimeout === undefined
            ? input
            : { ...input, options: { ...input.options, scheduleToStartTimeout: '3 seconds' } },
        ),
    },
  ],
});
