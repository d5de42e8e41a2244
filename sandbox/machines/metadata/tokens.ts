/** IMDSv2 session tokens. Each is bound to one instance and one process, and expires after the requested TTL. */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';

/** The longest lifetime of an IMDSv2 token: six hours, as on EC2. */
export const MAX_TOKEN_TTL_SECONDS = 21_600;

export class SessionTokens {
  /** The signing key, random per process. After a restart, clients request a new token as they do on expiry. */
  readonly #key = randomBytes(32);
  readonly #now: () => number;

  constructor(now: () => number = Date.now) {
    this.#now = now;
  }

  issue(instanceId: string, ttlSeconds: number): string {
    const expiry = Buffer.alloc(8);
    expiry.writeBigUInt64BE(BigInt(this.#now() + ttlSeconds * 1000));
    return `${Buffer.concat([expiry, this.#seal(expiry, instanceId)]).toString('base64url')}==`;
  }

  valid(token: string, instanceId: string): boolean {
    const bytes = Buffer.from(token, 'base64url');
    if (bytes.length !== 40) return false;
    const expiry = bytes.subarray(0, 8);
    return (
      timingSafeEqual(bytes.subarray(8), this.#seal(expiry, instanceId)) &&
      expiry.readBigUInt64BE() > this.#now()
    );
  }

  #seal(expiry: Buffer, instanceId: string): Buffer {
    return createHmac('sha256', this.#key).update(expiry).update(instanceId).digest();
  }
}
