import type { EtcdAccess } from '../cloud/etcd/client.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';

export interface GateAccess {
  /** The latest value of a secret that a metric gate names; `undefined` until it has arrived. */
  readonly gateSecret?: ((name: string) => Promise<string | undefined>) | undefined;
}

/** What activities on services dial: the API server, and the discovery etcd. */
export interface ServicesAccess extends GateAccess {
  readonly kubernetes: KubernetesAccess;
  readonly discovery: EtcdAccess;
  /** How long an attempt of a wait goes on looking, milliseconds; some seconds without it. */
  readonly attemptMs?: number;
}
