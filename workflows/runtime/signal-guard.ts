/**
 * The Temporal SDK fails the workflow task if it cannot decode a signal's payload, or if a default signal handler would
 * get a reserved name. The signal stays in the history, so the operation would be stuck for good. This interceptor turns
 * both into signals that the operation refuses.
 */
import {
  defaultPayloadConverter,
  type Payload,
  type WorkflowInterceptorsFactory,
} from '@temporalio/workflow';

const RESERVED_PREFIX = /^__(?=temporal_)/;

export const interceptors: WorkflowInterceptorsFactory = () => ({
  internals: [
    {
      activate(input, next) {
        for (const { signalWorkflow: signal } of input.activation.jobs ?? []) {
          if (!signal?.signalName) continue;
          signal.signalName = signal.signalName.replace(RESERVED_PREFIX, '');
          // No signal accepts a boolean.
          if (signal.input?.some(isUnreadable)) signal.input = [defaultPayloadConverter.toPayload(false)];
        }
        next(input);
      },
    },
  ],
});

function isUnreadable(payload: Payload): boolean {
  try {
    defaultPayloadConverter.fromPayload(payload);
    return false;
  } catch {
    return true;
  }
}
