import { MINUTE } from '../../domain/durations.ts';

/**
 * How long the agent waits for a response before it first resends a request for a certificate or secret. The wait
 * doubles after each resend. Meanwhile the agent polls for the response at a tenth of the wait (at first 1 s).
 */
const MIN_RETRY_MS = 10_000;
const MAX_RETRY_MS = 10 * MINUTE;

/** Tracks this machine's unanswered requests for certificates or secrets, and schedules resends with backoff. */
export class PendingCredentialRequests {
  /** When each request was last sent, and how long to wait before repeating it. */
  readonly #requests = new Map<string, { readonly at: number; readonly retryMs: number }>();

  isDue(id: string, now: number): boolean {
    const { at = 0, retryMs = 0 } = this.#requests.get(id) ?? {};
    return at + retryMs <= now;
  }

  /** Records that a request was sent. */
  recordSent(id: string, now: number): void {
    const before = this.#requests.get(id)?.retryMs;
    const retryMs = before === undefined ? MIN_RETRY_MS : Math.min(2 * before, MAX_RETRY_MS);
    this.#requests.set(id, { at: now, retryMs });
    if (before !== undefined) console.log(`no response to credential request ${id} yet; sending it again`);
  }

  remove(id: string): void {
    this.#requests.delete(id);
  }

  /** When to poll for a response next; `undefined` if no request is pending. */
  nextPollAt(ids: readonly string[], now: number): number | undefined {
    if (ids.length === 0) return undefined;
    const delays = ids.map((id) => this.#requests.get(id)?.retryMs ?? MIN_RETRY_MS);
    return now + Math.min(...delays) / 10;
  }
}
