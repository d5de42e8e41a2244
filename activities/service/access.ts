import type { EtcdAccess } from '../cloud/etcd/client.ts';
import type { CertificateAccess } from '../cloud/kubernetes/client.ts';

export interface MetricGateAccess {
  /** Returns the latest value of a metric gate's secret, or `undefined` until it has been delivered. */
  readonly gateSecret?: ((name: string) => Promise<string | undefined>) | undefined;
}

/** Connection settings for service activities: the API server and the discovery etcd. */
export interface ServicesAccess extends MetricGateAccess {
  readonly kubernetes: CertificateAccess;
  readonly discovery: EtcdAccess;
  /** The ports of the router on this machine. Default: 80 and 443. */
  readonly router?: { readonly httpPort: number; readonly httpsPort: number } | undefined;
  /** How long one activity attempt keeps polling, in milliseconds. Default: a few seconds. */
  readonly attemptMs?: number;
}
