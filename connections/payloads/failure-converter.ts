/** The failure converter of clients and activities. Temporal's SDK loads this module by its path. */
import { defaultFailureConverter, type FailureConverter } from '@temporalio/common';
import { withDecodedText, withEncodedText } from '../../domain/failures/encoded-text.ts';

export const FAILURE_CONVERTER_PATH: string = import.meta.filename;

/** Moves the message and stack trace of each failure into a payload, which the codec then encrypts. */
export const failureConverter: FailureConverter = {
  errorToFailure: (error, payloads, context) =>
    withEncodedText(defaultFailureConverter.errorToFailure(error, payloads, context), payloads),
  failureToError: (failure, payloads, context) =>
    defaultFailureConverter.failureToError(withDecodedText(failure, payloads), payloads, context),
};
