import { status } from '@grpc/grpc-js';
import { isGrpcServiceError } from '@temporalio/client';

/** gRPC codes of a server that is down, overloaded or starting, as opposed to one that rejects the request. */
const TRANSIENT_CODES: readonly number[] = [
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.ABORTED,
  status.INTERNAL,
  status.UNKNOWN,
];

/** True if Temporal was unavailable, so the same request may succeed later. */
export function isTemporalUnavailable(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause)
    if (isGrpcServiceError(at)) return TRANSIENT_CODES.includes(Number(at.code));
  return false;
}
