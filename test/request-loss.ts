/** Assertions about failed requests. A test may excuse failures only within a stated window and up to a stated number. */
import assert from 'node:assert/strict';
import type { LoadTestFailure } from '../sandbox/load/load.ts';

export interface Requests {
  readonly sent: number;
  readonly failed: number;
  readonly failures: readonly LoadTestFailure[];
}

/** A window in which requests may fail, in milliseconds from the start of the load. */
export interface Outage {
  /** When the test caused the outage. A request that had already failed by then is not excused. */
  readonly fromMs: number;
  /** A request that was sent later is not excused. */
  readonly untilMs: number;
  readonly maxFailures: number;
}

export interface ExpectedRequests {
  /** A load that sent fewer requests than this proves nothing. */
  readonly minSent: number;
  /** Default: no request may fail. */
  readonly outage?: Outage | undefined;
}

/** Asserts that enough requests were sent and that none failed, except as `outage` allows. */
export function assertRequests({ sent, failed, failures }: Requests, expected: ExpectedRequests): void {
  const { minSent, outage } = expected;
  assert.ok(sent >= minSent, `only ${sent} requests were sent, expected at least ${minSent}`);
  const isExcused = ({ sentMs, atMs }: LoadTestFailure): boolean =>
    outage !== undefined && atMs >= outage.fromMs && sentMs <= outage.untilMs;
  const unexcused = failures.filter((failure) => !isExcused(failure));
  const where =
    outage === undefined ? '' : ` outside the outage from ${outage.fromMs} to ${outage.untilMs} ms`;
  const examples = JSON.stringify(unexcused.slice(0, 10));
  assert.equal(unexcused.length, 0, `${unexcused.length} of ${sent} requests failed${where}: ${examples}`);
  const ceiling = outage?.maxFailures ?? 0;
  assert.ok(failed <= ceiling, `${failed} of ${sent} requests failed, expected at most ${ceiling}`);
}
