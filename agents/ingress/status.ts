/** Writes the address into the status of each served Ingress, and an Event for each problem. */
import { isServed, type IngressTable } from '../../domain/discovery/ingress-table.ts';
import { MINUTE } from '../../domain/durations.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { namespacedName, type Ingress } from '../../domain/ingress/objects.ts';
import { INGRESS_CONTROLLER } from '../../domain/machines/ingress.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';

export type IngressAddress = { readonly hostname: string } | { readonly ip: string };

/** Another controller of the same class would answer each write with its own, so the same status is not repeated sooner. */
const REPEAT_STATUS_MS = 20_000;
/** Kubernetes deletes an Event after an hour. */
const REPEAT_EVENT_MS = 50 * MINUTE;

export class StatusReporter {
  readonly #api: KubernetesApi;
  readonly #address: IngressAddress;
  readonly #signal: AbortSignal;
  /** By subject, the last write and when it may be repeated. */
  readonly #sent = new Map<string, { readonly value: string; until: number }>();
  /** One write at a time leaves the other connections to the rounds of the controller. */
  #queue: Promise<void> = Promise.resolve();

  constructor(api: KubernetesApi, address: IngressAddress, signal: AbortSignal) {
    this.#api = api;
    this.#address = address;
    this.#signal = signal;
  }

  /** Returns at once, so that a slow API server delays no route. */
  report(ingresses: readonly Ingress[], table: IngressTable): void {
    for (const [subject, { until }] of this.#sent) if (until < Date.now()) this.#sent.delete(subject);
    for (const ingress of ingresses) {
      const entry = table.ingresses.get(namespacedName(ingress.metadata));
      const isWanted = entry !== undefined && isServed(entry);
      if (isWanted !== isEqualJson(ingress.status.loadBalancer.ingress, [this.#address]))
        this.#setAddresses(ingress, isWanted ? [this.#address] : []);
      for (const problem of entry?.problems ?? []) this.#warn(ingress, problem);
    }
  }

  #setAddresses({ metadata: { namespace, name, uid } }: Ingress, addresses: readonly IngressAddress[]): void {
    const path = `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses/${name}/status`;
    const patch = { status: { loadBalancer: { ingress: addresses } } };
    this.#send(`${uid}`, JSON.stringify(addresses), REPEAT_STATUS_MS, () =>
      this.#api.patch(path, patch, this.#signal),
    );
  }

  #warn({ metadata: { namespace, name, uid } }: Ingress, message: string): void {
    const now = new Date().toISOString();
    const event = {
      metadata: { generateName: `${name.slice(0, 50)}.` },
      involvedObject: { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', namespace, name, uid },
      source: { component: INGRESS_CONTROLLER },
      type: 'Warning',
      reason: 'NotServed',
      message,
      count: 1,
      firstTimestamp: now,
      lastTimestamp: now,
    };
    this.#send(`${uid} ${message}`, '', REPEAT_EVENT_MS, () =>
      this.#api.create(`/api/v1/namespaces/${namespace}/events`, event, this.#signal),
    );
  }

  #send(subject: string, value: string, repeatMs: number, write: () => Promise<void>): void {
    if (this.#sent.get(subject)?.value === value) return;
    const sent = { value, until: Infinity };
    this.#sent.set(subject, sent);
    this.#queue = this.#queue.then(write).then(
      () => void (sent.until = Date.now() + repeatMs),
      (error: unknown) => {
        sent.until = Date.now() + REPEAT_STATUS_MS;
        if (!this.#signal.aborted) console.error(`ingress: ${(error as Error).message}`);
      },
    );
  }
}
