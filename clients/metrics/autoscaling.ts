/** Metrics on the pools that scale, from the status of each zone's pool watch. */
import type { Client } from '@temporalio/client';
import { Counter, Gauge, Registry } from 'prom-client';
import { listAutoscalingStatuses } from '../../planning/zones/autoscaling.ts';

export class AutoscalingMetrics {
  readonly registry = new Registry();
  readonly #registers = [this.registry];
  readonly #nodes = new Gauge({
    name: 'zonewright_pool_nodes',
    help: 'Current, minimum and maximum size of a pool that scales',
    labelNames: ['zone', 'pool', 'size'],
    registers: this.#registers,
  });
  readonly #decisions = new Counter({
    name: 'zonewright_pool_decisions_total',
    help: 'Joins and removals that autoscaling has run',
    labelNames: ['zone', 'pool', 'reason', 'outcome'],
    registers: this.#registers,
  });
  readonly #unplaced = new Gauge({
    name: 'zonewright_pool_unplaced_pods',
    help: 'Pending pods for which no node is added',
    labelNames: ['zone', 'reason'],
    registers: this.#registers,
  });
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  async update(): Promise<void> {
    const statuses = await listAutoscalingStatuses(this.#client);
    this.registry.resetMetrics();
    for (const { zone, pools, decisions, unplaced } of statuses) {
      for (const { pool, nodes: current, min, max } of pools)
        for (const [size, nodes] of Object.entries({ current, min, max }))
          this.#nodes.set({ zone, pool, size }, nodes);
      for (const [key, count] of Object.entries(decisions)) {
        const [pool = '', reason = '', outcome = ''] = key.split(' ');
        this.#decisions.inc({ zone, pool, reason, outcome }, count);
      }
      for (const { cause: reason, pods } of unplaced) this.#unplaced.inc({ zone, reason }, pods);
    }
  }
}
