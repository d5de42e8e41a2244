import { Metadata, status } from '@grpc/grpc-js';

/** Why the listener for users does not forward a call. The user sees the message. */
export class Refusal extends Error {
  readonly code: status;
  readonly metadata: Metadata = new Metadata();

  constructor(reason: string, code: status = status.PERMISSION_DENIED) {
    super(reason);
    this.code = code;
  }
}

/** Refuses a decoded message that sets any other field, so that a field that Temporal adds is refused too. */
export function allowOnlyFields(message: object, allowed: readonly string[]): void {
  for (const [field, value] of Object.entries(message)) {
    const isSet = Array.isArray(value) ? value.length > 0 : Boolean(value);
    if (isSet && !allowed.includes(field)) throw new Refusal(`users cannot set "${field}"`);
  }
}
