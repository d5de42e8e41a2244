/** Workflow interceptor that shortens heartbeat timeouts, so that tests detect a dead worker sooner. */
import type { WorkflowInterceptorsFactory } from '@temporalio/workflow';

/** Activities heartbeat every three seconds. The rest allows for pauses on a busy host. */
const HEARTBEAT_TIMEOUT = '5 seconds';

export const interceptors: WorkflowInterceptorsFactory = () => ({
  outbound: [
    {
      scheduleActivity: (input, next) =>
        next({ ...input, options: { ...input.options, heartbeatTimeout: HEARTBEAT_TIMEOUT } }),
    },
  ],
});
