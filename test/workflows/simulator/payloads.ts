/** Converts values and errors as a Temporal client and worker do by default. */
import { defaultFailureConverter, defaultPayloadConverter } from '@temporalio/common';

export const toPayload = (value) => defaultPayloadConverter.toPayload(value);
export const fromPayload = (payload) => defaultPayloadConverter.fromPayload(payload);
export const toFailure = (error) => defaultFailureConverter.errorToFailure(error, defaultPayloadConverter);
export const fromFailure = (failure) =>
  defaultFailureConverter.failureToError(failure, defaultPayloadConverter);
