/** Names in an account that people, workers and policies all have to know. */
import { partitionOf } from './partitions.ts';
import type { WorkerRole } from './worker-roles.ts';

interface Place {
  readonly region: string;
  readonly accountId: string;
}

/** Of the managed policy `zone`, which every role that zonewright makes has as its permissions boundary. */
export const boundaryArn = ({ region, accountId }: Place): string =>
  `arn:${partitionOf(region)}:iam::${accountId}:policy/zonewright/zone`;

/** Outside of `/zonewright/`, where workers may change roles. */
export const workerRole = (host: WorkerRole): string => `zonewright-worker-${host}`;

export const workerRoleArn = (host: WorkerRole, { region, accountId }: Place): string =>
  `arn:${partitionOf(region)}:iam::${accountId}:role/${workerRole(host)}`;

/** Whether an ARN from GetCallerIdentity is a session of this role. A session's ARN omits the role's path. */
export function isSessionOf(callerArn: string, roleArn: string): boolean {
  const [, partition, , , accountId] = roleArn.split(':');
  const name = roleArn.split('/').at(-1);
  // IAM ignores the case of role names.
  return callerArn
    .toLowerCase()
    .startsWith(`arn:${partition}:sts::${accountId}:assumed-role/${name}/`.toLowerCase());
}
