/** Metrics on open operations, and on those that have ended since the exporter started. */
import type { Client } from '@temporalio/client';
import { Counter, Gauge, Registry } from 'prom-client';
import { operations } from '../../domain/operations.ts';
import { OUTCOMES } from '../../domain/operations/states.ts';
import { listOperations, type OperationSummary } from '../../planning/runs/operations.ts';

/** The longest expected delay before an ended operation appears in Temporal's workflow list. */
const LATE_MS = 5 * 60_000;
/** Limit for listing operations. It is higher than any environment is expected to reach. */
const MAX_OPERATIONS = 10_000;

export class OperationMetrics {
  readonly registry = new Registry();
  readonly #registers = [this.registry];
  readonly #open = new Gauge({
    name: 'zonewright_operations',
    help: 'Open operations',
    labelNames: ['type', 'zone', 'state'],
    registers: this.#registers,
  });
  readonly #asked = new Gauge({
    name: 'zonewright_operation_question_timestamp_seconds',
    help: 'Unix time at which an operation asked the oldest unanswered question',
    labelNames: ['type', 'zone'],
    registers: this.#registers,
  });
  readonly #waiting = new Gauge({
    name: 'zonewright_operation_wait_timestamp_seconds',
    help: 'Unix time at which the longest-waiting operation began its current wait',
    labelNames: ['type', 'zone'],
    registers: this.#registers,
  });
  readonly #ended = new Counter({
    name: 'zonewright_operations_ended_total',
    help: 'Operations that have ended',
    labelNames: ['type', 'outcome'],
    registers: this.#registers,
  });
  readonly #client: Client;
  readonly #began = Date.now();
  #polledAt = this.#began;
  /** End times of the operations that were already counted, so that a later poll does not count them twice. */
  readonly #counted = new Map<string, number>();

  constructor(client: Client) {
    this.#client = client;
    // Start each series at 0, because Prometheus does not count a series appearing at 1 as an increase.
    for (const type of Object.keys(operations))
      for (const outcome of OUTCOMES) this.#ended.inc({ type, outcome }, 0);
  }

  async update(): Promise<void> {
    const now = Date.now();
    const since = this.#polledAt - LATE_MS;
    const found = await listOperations(this.#client, { since: new Date(since), limit: MAX_OPERATIONS });
    this.#polledAt = now;
    this.#showOpen(found.filter(({ endedAt }) => endedAt === undefined));
    for (const [operation, endedAt] of this.#counted) if (endedAt < since) this.#counted.delete(operation);
    for (const one of found) this.#countEnded(one);
  }

  #showOpen(open: readonly OperationSummary[]): void {
    this.#open.reset();
    for (const { type, zone = '', state } of open) this.#open.inc({ type, zone, state });
    showEarliest(this.#asked, open, ({ said: status }) =>
      status?.question ? [status.question.askedAt] : [],
    );
    showEarliest(this.#waiting, open, ({ said: status }) => status?.waits.map((wait) => wait.since) ?? []);
  }

  #countEnded({ operation, type, state: outcome, endedAt = '' }: OperationSummary): void {
    const at = Date.parse(endedAt);
    if (!(at >= this.#began) || this.#counted.has(operation)) return;
    this.#counted.set(operation, at);
    this.#ended.inc({ type, outcome });
  }
}

/** Sets the gauge to the earliest timestamp for each operation type and zone. */
function showEarliest(
  gauge: Gauge<'type' | 'zone'>,
  open: readonly OperationSummary[],
  momentsOf: (operation: OperationSummary) => readonly string[],
): void {
  const moments = open.flatMap((one) =>
    momentsOf(one).map((at) => ({ type: one.type, zone: one.zone ?? '', seconds: Date.parse(at) / 1_000 })),
  );
  gauge.reset();
  // Newest first, so that the earliest value is set last and wins.
  for (const { type, zone, seconds } of moments.toSorted((a, b) => b.seconds - a.seconds))
    gauge.set({ type, zone }, seconds);
}
