/**
 * The failure converter of the workflow bundle. The worker switches encryption on with a global variable, so that the
 * bundle, and with it the worker version to which open operations are pinned, stays the same.
 */
import { defaultFailureConverter, type FailureConverter } from '@temporalio/common';
import { withDecodedText, withEncodedText } from '../../domain/failures/encoded-text.ts';
import { ENCRYPTS_FAILURES_GLOBAL } from '../../domain/payload-encryption.ts';

export const failureConverter: FailureConverter = {
  errorToFailure(error, payloads, context) {
    const failure = defaultFailureConverter.errorToFailure(error, payloads, context);
    return ENCRYPTS_FAILURES_GLOBAL in globalThis ? withEncodedText(failure, payloads) : failure;
  },
  failureToError: (failure, payloads, context) =>
    defaultFailureConverter.failureToError(withDecodedText(failure, payloads), payloads, context),
};
