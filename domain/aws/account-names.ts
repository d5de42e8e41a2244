/** Names and ARNs of the IAM roles and policies that the CLI, the workers and the policies share. */
import { partitionOf } from './partitions.ts';
import type { WorkerRole } from './worker-roles.ts';
import { canonicalRoleArn, roleOfSession } from './identities.ts';

export interface AccountRegion {
  readonly region: string;
  readonly accountId: string;
  /** IAM names are global, so the stack of a second region appends the region to its names. */
  readonly regionalNames?: boolean;
}

type Naming = Omit<AccountRegion, 'accountId'>;

export const iamName = (name: string, naming?: Naming): string =>
  naming?.regionalNames ? `${name}-${naming.region}` : name;

/** Infers from a context's permissions boundary whether its stack uses regional IAM names. */
export const iamNamingOf = (aws: {
  readonly region: string;
  readonly permissionsBoundary?: string;
}): Naming => ({
  region: aws.region,
  regionalNames: aws.permissionsBoundary?.endsWith(`/zonewright/zone-${aws.region}`) === true,
});

/** The ARN of the managed policy `zone`, the permissions boundary of every role that zonewright creates. */
export const permissionsBoundaryArn = (place: AccountRegion): string =>
  `arn:${partitionOf(place.region)}:iam::${place.accountId}:policy/zonewright/${iamName('zone', place)}`;

/** The name of a worker's IAM role. It is outside the path `/zonewright/`, so workers cannot modify it. */
export const workerRoleName = (host: WorkerRole, naming?: Naming): string =>
  iamName(`zonewright-worker-${host}`, naming);

export const workerRoleArn = (host: WorkerRole, place: AccountRegion): string =>
  `arn:${partitionOf(place.region)}:iam::${place.accountId}:role/${workerRoleName(host, place)}`;

/** The role of the Slack bot on an installed control plane. It has the permissions of a user. */
export const slackRoleName = (naming: Naming): string => iamName('zonewright-slack', naming);

export const slackRoleArn = (place: AccountRegion): string =>
  `arn:${partitionOf(place.region)}:iam::${place.accountId}:role/${slackRoleName(place)}`;

/** Whether an ARN from GetCallerIdentity is a session of this role. A session's ARN omits the role's path. */
export const isSessionOfRole = (callerArn: string, roleArn: string): boolean =>
  canonicalRoleArn(roleOfSession(callerArn) ?? '') === canonicalRoleArn(roleArn);
