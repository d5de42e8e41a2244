/** The checks of a roll, as they appear in the JSON of its plan and its result. */

export type CheckName = 'canary' | 'error guard' | 'soak' | 'metric gate' | 'routes';

export interface PlannedCheck {
  /** A service, its application, or another workload of that, such as `StatefulSet shop/db`. */
  readonly service: string;
  readonly check: CheckName;
  /** Why the check does not run. */
  readonly skipped?: string;
}

/** A check that is not `skipped` has passed. */
export interface CheckResult extends PlannedCheck {
  /** How many requests the check has judged. */
  readonly requests?: number;
  /** How many of them have failed. */
  readonly failed?: number;
  /** How many of them the border has sent itself. */
  readonly synthetic?: number;
  /** How the check differed from its plan. */
  readonly note?: string;
}

/** One line for each service. */
export const checkResultLines = (results: readonly CheckResult[] = []): string[] =>
  [...Map.groupBy(results, ({ service }) => service)].map(
    ([service, checks]) => `checks of ${service}: ${checks.map(resultText).join('; ')}`,
  );

function resultText({ check, skipped, requests, failed, synthetic, note }: CheckResult): string {
  if (skipped) return `${check} skipped (${skipped})`;
  const remark = note ? ` (${note})` : '';
  if (requests === 0) return `${check} had no requests to judge${remark}`;
  if (requests && failed && 2 * failed >= requests)
    return `${check} found no decline, but ${failed} of ${requests} requests failed${remark}`;
  const judged = requests === undefined ? '' : ` on ${requests} request${requests === 1 ? '' : 's'}`;
  const parts = [
    ...(synthetic ? [`${synthetic} synthetic`] : []),
    ...(failed === undefined ? [] : [`${failed} failed`]),
  ];
  return `${check} passed${[judged, ...parts].join(', ')}${remark}`;
}
