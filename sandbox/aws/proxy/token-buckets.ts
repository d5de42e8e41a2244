/** A token bucket: burst size and refill rate. */
export interface TokenBucketLimits {
  readonly capacity: number;
  readonly perSecond: number;
}

/**
 * Keeps one token bucket per API action, as EC2 does.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 */
export class TokenBuckets {
  readonly #left = new Map<string, { tokens: number; at: number }>();

  /** Takes a token for one request. Returns true if none was left, so the request must be throttled. */
  shouldThrottle(api: string, { capacity, perSecond }: TokenBucketLimits): boolean {
    const now = Date.now();
    const { tokens, at } = this.#left.get(api) ?? { tokens: capacity, at: now };
    const available = Math.min(capacity, tokens + ((now - at) / 1_000) * perSecond);
    this.#left.set(api, { tokens: available < 1 ? available : available - 1, at: now });
    return available < 1;
  }
}
