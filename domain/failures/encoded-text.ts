/**
 * A payload codec sees only payloads, and the message and stack trace of a Temporal failure are plain strings. These
 * functions move both into the failure's `encodedAttributes` payload and back, as Temporal's UI and CLI expect. Unlike
 * the SDK's `encodeCommonAttributes`, they cover a failure's raw causes and never change their argument.
 */

/** The parts of Temporal's `Failure` message that hold text. */
interface Failure<Payload> {
  message?: string | null;
  stackTrace?: string | null;
  encodedAttributes?: Payload | null;
  cause?: Failure<Payload> | null;
}

interface PayloadConverter<Payload> {
  toPayload(value: unknown): Payload;
  fromPayload(payload: Payload): unknown;
}

export function withEncodedText<Payload>(
  failure: Failure<Payload>,
  converter: PayloadConverter<Payload>,
): Failure<Payload> {
  const { message, stackTrace, encodedAttributes, cause } = failure;
  return {
    ...failure,
    message: 'Encoded failure',
    stackTrace: '',
    encodedAttributes:
      encodedAttributes ?? converter.toPayload({ message: message ?? '', stack_trace: stackTrace ?? '' }),
    cause: cause ? withEncodedText(cause, converter) : null,
  };
}

export function withDecodedText<Payload>(
  failure: Failure<Payload>,
  converter: PayloadConverter<Payload>,
): Failure<Payload> {
  const { encodedAttributes, cause } = failure;
  const decoded = cause ? { ...failure, cause: withDecodedText(cause, converter) } : failure;
  if (!encodedAttributes) return decoded;
  const { message, stack_trace: stackTrace } = (converter.fromPayload(encodedAttributes) ?? {}) as {
    readonly message?: unknown;
    readonly stack_trace?: unknown;
  };
  if (typeof message !== 'string') return decoded;
  return {
    ...decoded,
    message,
    stackTrace: typeof stackTrace === 'string' ? stackTrace : '',
    encodedAttributes: null,
  };
}
