/** Instances with successive numbers. */
interface Instances {
  readonly first: number;
  readonly count: number;
}

/** `web@3…7`, `web@3` */
export function instancesText(service: string, { first, count }: Instances): string {
  if (count === 0) return `no instance of ${service}`;
  return `${service}@${first}${count > 1 ? `…${first + count - 1}` : ''}`;
}

export const numbersOf = ({ first, count }: Instances): number[] =>
  Array.from({ length: count }, (_, at) => first + at);

/** How an instance is at one moment. */
export interface InstanceState {
  /** Its number. */
  readonly instance: number;
  readonly generation: number;
  /** Empty while no node has it. */
  readonly node: string;
  /** Of its pod; empty while it has none. */
  readonly address: string;
  /** Its containers run and pass their probes. */
  readonly healthy: boolean;
  /** Routers are told to send requests to it. */
  readonly routed: boolean;
  readonly restarts: number;
  /** Why it is not healthy. */
  readonly because?: string;
}
