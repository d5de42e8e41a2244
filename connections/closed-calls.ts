/** Handles gRPC calls whose retry is still pending when the call is cancelled or the connection is closed. */
import { InterceptingCall, Metadata, status } from '@grpc/grpc-js';
import type { Interceptor } from '@grpc/grpc-js';
import { makeGrpcRetryInterceptor, type GrpcRetryOptions } from '@temporalio/client';

type NextCall = Parameters<Interceptor>[1];
type Call = ReturnType<NextCall>;

/**
 * Ends a call on a closed connection with status CANCELLED. Otherwise gRPC throws from the retry timer, where the error
 * cannot be caught, and the command crashes with a stack trace instead of its own result.
 */
export const cancelIfConnectionClosed: Interceptor = (options, nextCall) =>
  new InterceptingCall(callOrCancelled(nextCall, options));

/**
 * Temporal's retry interceptor, which by itself can cancel only a call's first attempt. A command could then not stop
 * waiting for a long poll that had been retried.
 */
export function retryUntilCancelled(retryOptions: GrpcRetryOptions): Interceptor {
  const retry = makeGrpcRetryInterceptor(retryOptions);
  const details = 'Cancelled on client';
  return (options, nextCall) => {
    let attempt: Call | undefined;
    let isCancelled = false;
    const retrying = retry(options, (next) => (attempt = isCancelled ? cancelled(details) : nextCall(next)));
    return new InterceptingCall(retrying, {
      cancel() {
        isCancelled = true;
        attempt?.cancelWithStatus(status.CANCELLED, details);
      },
    });
  };
}

function callOrCancelled(nextCall: NextCall, options: Parameters<NextCall>[0]): Call {
  try {
    return nextCall(options);
  } catch (error) {
    return cancelled((error as Error).message);
  }
}

const cancelled = (details: string): Call => ({
  start: (_metadata, listener) =>
    listener?.onReceiveStatus?.({ code: status.CANCELLED, details, metadata: new Metadata() }),
  cancelWithStatus: () => undefined,
  getPeer: () => '',
  getAuthContext: () => null,
  sendMessageWithContext: () => undefined,
  sendMessage: () => undefined,
  startRead: () => undefined,
  halfClose: () => undefined,
});
