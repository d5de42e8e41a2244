/** Simulates Route 53 weighted routing by periodically picking a healthy record from each weighted set. */
import { activeHealthChecks, probeHealthCheck } from '../aws/route53/health-checks.ts';
import type { HealthCheck, RecordSet, Route53Store } from '../aws/route53/store.ts';

/** How often a weighted record is picked. Route 53 picks per query, but the sandbox serves static zone files. */
const DRAW_MS = 1_000;

const weightOf = ({ weighted }: RecordSet): number => weighted?.weight ?? 0;

/**
 * Picks a healthy record at random, by weight. If all healthy records have weight 0, they are equally likely. If no record
 * is healthy, all records are candidates.
 * https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/health-checks-how-route-53-chooses-records.html
 *
 * @param random a number from 0 to 1
 */
export function pickWeightedRecord(
  records: readonly RecordSet[],
  checks: readonly Pick<HealthCheck, 'id' | 'isHealthy'>[],
  random: number,
): RecordSet {
  const isUnhealthy = ({ weighted }: RecordSet) =>
    checks.some(({ id, isHealthy }) => id === weighted?.healthCheckId && !isHealthy);
  const healthy = records.filter((record) => !isUnhealthy(record));
  const among = healthy.length > 0 ? healthy : records;
  const heavy = among.filter((record) => weightOf(record) > 0);
  const wanted = heavy.length > 0 ? heavy : among;
  const weights = wanted.map((record) => weightOf(record) || 1);
  let left = random * weights.reduce((sum, weight) => sum + weight, 0);
  const at = weights.findIndex((weight) => (left -= weight) < 0);
  return wanted.at(at) as RecordSet;
}

/** Runs the Route 53 health checks, and periodically has the name servers pick their weighted records again. */
export class WeightedRouting {
  readonly #store: Route53Store;
  readonly #timer: NodeJS.Timeout;
  readonly #probed = new Map<string, number>();

  /** @param redraw called when the served records should be picked again */
  constructor(store: Route53Store, redraw: () => void) {
    this.#store = store;
    this.#timer = setInterval(() => {
      for (const check of activeHealthChecks(store)) void this.#probe(check, redraw);
      if ([...store.zones.values()].some(({ records }) => records.some(({ weighted }) => weighted))) redraw();
    }, DRAW_MS).unref();
  }

  readonly choose = (records: readonly RecordSet[]): RecordSet =>
    pickWeightedRecord(records, activeHealthChecks(this.#store), Math.random());

  close(): void {
    clearInterval(this.#timer);
  }

  async #probe(check: HealthCheck, redraw: () => void): Promise<void> {
    const last = this.#probed.get(check.id) ?? 0;
    if (Date.now() - last < check.intervalSeconds * 1_000) return;
    this.#probed.set(check.id, Date.now());
    if (await probeHealthCheck(this.#store, check)) redraw();
  }
}
