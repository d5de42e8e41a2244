/** Names and ARNs of the IAM roles and policies that the CLI, the workers and the policies share. */
import { partitionOf } from './partitions.ts';
import type { WorkerRole } from './worker-roles.ts';

interface AccountRegion {
  readonly region: string;
  readonly accountId: string;
}

/** The ARN of the managed policy `zone`, the permissions boundary of every role that zonewright creates. */
export const permissionsBoundaryArn = ({ region, accountId }: AccountRegion): string =>
  `arn:${partitionOf(region)}:iam::${accountId}:policy/zonewright/zone`;

/** The name of a worker's IAM role. It is outside the path `/zonewright/`, so workers cannot modify it. */
export const workerRoleName = (host: WorkerRole): string => `zonewright-worker-${host}`;

export const workerRoleArn = (host: WorkerRole, { region, accountId }: AccountRegion): string =>
  `arn:${partitionOf(region)}:iam::${accountId}:role/${workerRoleName(host)}`;

/** Whether an ARN from GetCallerIdentity is a session of this role. A session's ARN omits the role's path. */
export function isSessionOfRole(callerArn: string, roleArn: string): boolean {
  const [, partition, , , accountId] = roleArn.split(':');
  const name = roleArn.split('/').at(-1);
  // IAM ignores the case of role names.
  return callerArn
    .toLowerCase()
    .startsWith(`arn:${partition}:sts::${accountId}:assumed-role/${name}/`.toLowerCase());
}
