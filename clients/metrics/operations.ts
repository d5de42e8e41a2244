/** Operations as Temporal lists them: those that are open, and how many have ended since the exporter began. */
import type { Client } from '@temporalio/client';
import { Counter, Gauge, Registry } from 'prom-client';
import { operations } from '../../domain/operations.ts';
import { OUTCOMES } from '../../domain/operations/states.ts';
import { listOperations, type OperationSummary } from '../operations/operations.ts';

/** Temporal may list an ending so much later than it happened. */
const LATE_MS = 5 * 60_000;
/** No environment has more at once. */
const MOST = 10_000;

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
    help: 'When the oldest question was asked that is still open',
    labelNames: ['type', 'zone'],
    registers: this.#registers,
  });
  readonly #waiting = new Gauge({
    name: 'zonewright_operation_wait_timestamp_seconds',
    help: 'Since when operations wait that wait longest',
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
  #lookedAt = this.#began;
  /** When each ended that was counted and may be listed again. */
  readonly #counted = new Map<string, number>();

  constructor(client: Client) {
    this.#client = client;
    // From nothing to one is no increase for Prometheus.
    for (const type of Object.keys(operations))
      for (const outcome of OUTCOMES) this.#ended.inc({ type, outcome }, 0);
  }

  async update(): Promise<void> {
    const now = Date.now();
    const since = this.#lookedAt - LATE_MS;
    const found = await listOperations(this.#client, { since: new Date(since), limit: MOST });
    this.#lookedAt = now;
    this.#showOpen(found.filter(({ endedAt }) => endedAt === undefined));
    for (const [operation, endedAt] of this.#counted) if (endedAt < since) this.#counted.delete(operation);
    for (const one of found) this.#countEnded(one);
  }

  #showOpen(open: readonly OperationSummary[]): void {
    this.#open.reset();
    for (const { type, zone = '', state } of open) this.#open.inc({ type, zone, state });
    showEarliest(this.#asked, open, ({ said }) => (said?.question ? [said.question.askedAt] : []));
    showEarliest(this.#waiting, open, ({ said }) => said?.waits.map((wait) => wait.since) ?? []);
  }

  #countEnded({ operation, type, state: outcome, endedAt = '' }: OperationSummary): void {
    const at = Date.parse(endedAt);
    if (!(at >= this.#began) || this.#counted.has(operation)) return;
    this.#counted.set(operation, at);
    this.#ended.inc({ type, outcome });
  }
}

/** Shows one moment for each type and zone: who is asked too much looks at the oldest first. */
function showEarliest(
  gauge: Gauge<'type' | 'zone'>,
  open: readonly OperationSummary[],
  momentsOf: (operation: OperationSummary) => readonly string[],
): void {
  const moments = open.flatMap((one) =>
    momentsOf(one).map((at) => ({ type: one.type, zone: one.zone ?? '', seconds: Date.parse(at) / 1_000 })),
  );
  gauge.reset();
  // What is set last stays.
  for (const { type, zone, seconds } of moments.toSorted((a, b) => b.seconds - a.seconds))
    gauge.set({ type, zone }, seconds);
}
