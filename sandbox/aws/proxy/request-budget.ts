/** How many requests AWS takes: so many at once, and so many more a second. */
export interface Budget {
  readonly capacity: number;
  readonly perSecond: number;
}

/**
 * EC2 counts the requests of each API for itself.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 */
export class RequestBudgets {
  readonly #left = new Map<string, { tokens: number; at: number }>();

  /** True when this request is one too many. */
  isSpent(api: string, { capacity, perSecond }: Budget): boolean {
    const now = Date.now();
    const { tokens, at } = this.#left.get(api) ?? { tokens: capacity, at: now };
    const there = Math.min(capacity, tokens + ((now - at) / 1_000) * perSecond);
    this.#left.set(api, { tokens: there < 1 ? there : there - 1, at: now });
    return there < 1;
  }
}
