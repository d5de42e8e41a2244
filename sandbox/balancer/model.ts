/** A listener of a network load balancer node, with its targets and health check. */
export interface BalancerListener {
  readonly port: number;
  readonly targetPort: number;
  readonly targets: readonly string[];
  /** Path for HTTPS health checks. Default: a target is healthy if it accepts a TCP connection. */
  readonly healthPath?: string | undefined;
  readonly intervalSeconds: number;
  /** Number of consecutive checks needed to change a target's state. */
  readonly threshold: number;
}

export type TargetState = 'initial' | 'healthy' | 'unhealthy';

export interface BalancerNode {
  serve(ports: readonly BalancerListener[]): void;
  /** Returns a target's health. @param target address and listener port, such as `172.16.6.10:80` */
  stateOf(target: string): TargetState;
  close(): void;
}

/** Starts a load balancer node. @param namespace path of the network namespace that holds its interface */
export type LoadBalancerNodeStarter = (namespace: string) => BalancerNode;
