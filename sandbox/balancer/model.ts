/** The node of a network load balancer: what it is told, and what it tells. */
export interface BalancedPort {
  readonly port: number;
  readonly targetPort: number;
  readonly targets: readonly string[];
  /** Asked for by HTTPS; without it whoever takes a connection is healthy. */
  readonly healthPath?: string | undefined;
  readonly intervalSeconds: number;
  /** So many checks in a row change the state of a target. */
  readonly threshold: number;
}

export type TargetState = 'initial' | 'healthy' | 'unhealthy';

export interface BalancerNode {
  serve(ports: readonly BalancedPort[]): void;
  /** @param target `172.16.6.10:80` */
  stateOf(target: string): TargetState;
  close(): void;
}

/** @param namespace path of the network namespace of its interface */
export type StartBalancer = (namespace: string) => BalancerNode;
