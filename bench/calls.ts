/** Reads and counts the AWS calls that the sandbox's AWS API proxy has logged. */
import type { SandboxState } from '../sandbox/state.ts';

interface Call {
  readonly sequence: number;
  readonly service: string;
  readonly action: string;
  readonly status: number;
  readonly identity?: string;
  /** For S3 calls: the bucket and key. */
  readonly path?: string;
}

/** Calls after the one with this sequence number. */
export async function callsSince({ awsEndpoint }: SandboxState, sequence: number): Promise<readonly Call[]> {
  const response = await fetch(`${awsEndpoint}/_sandbox/calls?since=${sequence}`);
  if (!response.ok)
    throw new Error(`Cannot read the call log: the AWS API proxy returned ${response.status}`);
  return (await response.json()) as Call[];
}

/** Counts the S3 calls and the other calls of Temporal workers and the CLI. Calls made by machines are left out. */
export function ownCalls(calls: readonly Pick<Call, 'service' | 'identity'>[]) {
  const own = calls.filter(({ identity = '' }) => !/\/i-[0-9a-f]+$/.test(identity));
  const s3 = own.filter(({ service }) => service === 's3').length;
  return { s3, others: own.length - s3 };
}

export const lastSequence = (calls: readonly Call[]): number => calls.at(-1)?.sequence ?? 0;

/** Classes of AWS actions. An action that matches none counts as `change`. */
const CLASSES: readonly (readonly [name: string, action: RegExp])[] = [
  ['read', /^(Describe|Get|List|Head|Lookup|Test)/],
  ['remove', /^(Delete|Terminate|Release|Deregister|Detach|Disassociate|Revoke|Remove)/],
  ['make', /^(Create|Run|Allocate|Attach|Associate|Authorize|Put|Add|Register)/],
];

const classOf = (action: string): string =>
  CLASSES.find(([, pattern]) => pattern.test(action))?.[0] ?? 'change';

/** Number of calls by service and class, the most frequent first: `ec2 read` → 120. */
export function countCalls(calls: readonly Call[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { service, action } of calls) {
    const kind = `${service} ${classOf(action)}`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return new Map([...counts].toSorted(([, a], [, b]) => b - a));
}
