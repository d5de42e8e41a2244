/** Creates the IAM roles of the sandbox's Temporal workers and builders, as docs/start/aws.md describes for a real account. */
import {
  AttachRolePolicyCommand,
  CreatePolicyCommand,
  CreateRoleCommand,
  PutRolePolicyCommand,
  IAMClient,
  type IAMClientConfig,
  AddRoleToInstanceProfileCommand,
  CreateInstanceProfileCommand,
} from '@aws-sdk/client-iam';
import { ec2Principal } from '../domain/aws/partitions.ts';
import { iamPolicyNamesFor, workerRolesFor, type WorkerRole } from '../domain/aws/worker-roles.ts';
import { managedPolicies, type PolicyAccountContext } from '../domain/iam/worker-policies.ts';
import { adminArn } from './aws/iam/identity.ts';
import type { SandboxState } from './state.ts';
import { builderRoleName } from '../domain/resources/builder-policy.ts';
import { permissionsBoundaryArn } from '../domain/aws/account-names.ts';
import { ALLOWED_NETWORKS_POLICY, allowedNetworksPolicy } from '../domain/iam/allowed-networks.ts';

export const iamArnParamsForSandbox = ({
  region,
  accountId,
  bucket,
  environmentDomain,
}: SandboxState): PolicyAccountContext => ({
  region,
  accountId,
  bucket,
  domain: environmentDomain,
});

const roleName = (role: WorkerRole): string => `zonewright-worker-${role}`;

/** The role ARN that each Temporal worker assumes. */
export const workerRoleArns = ({
  accountId,
  payloadKmsKeys,
}: PolicyAccountContext): Record<WorkerRole, string> =>
  Object.fromEntries(
    workerRolesFor(payloadKmsKeys).map((role) => [role, `arn:aws:iam::${accountId}:role/${roleName(role)}`]),
  ) as Record<WorkerRole, string>;

/** @param trusted ARNs that may assume the roles in addition to EC2, like `aws setup --trust` */
export async function createIamRolesForTemporalWorkers(
  connection: IAMClientConfig,
  place: PolicyAccountContext,
  trusted: readonly string[] = [adminArn(place.accountId)],
): Promise<void> {
  const iam = new IAMClient(connection);
  const principals = [{ Service: ec2Principal(place.region) }, ...trusted.map((AWS) => ({ AWS }))];
  const Statement = principals.map((Principal) => ({ Effect: 'Allow', Principal, Action: 'sts:AssumeRole' }));
  const AssumeRolePolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  try {
    for (const host of iamPolicyNamesFor(place.payloadKmsKeys)) {
      const RoleName = host === 'zone' ? undefined : roleName(host);
      if (RoleName) await iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument }));
      for (const [PolicyName, document] of Object.entries(managedPolicies(host, place))) {
        const policy = { Path: '/zonewright/', PolicyName, PolicyDocument: JSON.stringify(document) };
        const { Policy } = await iam.send(new CreatePolicyCommand(policy));
        if (RoleName) await iam.send(new AttachRolePolicyCommand({ RoleName, PolicyArn: Policy?.Arn }));
      }
    }
  } finally {
    iam.destroy();
  }
  await setAllowedNetworks(connection, place, []);
}

/** Does what `aws setup --allow` does, for the sandbox's roles, which belong to no stack. */
export async function setAllowedNetworks(
  connection: IAMClientConfig,
  place: PolicyAccountContext,
  ids: readonly string[],
): Promise<void> {
  const iam = new IAMClient(connection);
  const command = new PutRolePolicyCommand({
    RoleName: roleName('aws'),
    PolicyName: ALLOWED_NETWORKS_POLICY,
    PolicyDocument: JSON.stringify(allowedNetworksPolicy(ids, place)),
  });
  await iam.send(command).finally(() => iam.destroy());
}

/** Creates the role and instance profile that builders share. The workers' policies must exist. */
export async function createBuilderRole(
  connection: IAMClientConfig,
  place: PolicyAccountContext,
): Promise<void> {
  const iam = new IAMClient(connection);
  const RoleName = builderRoleName(place.region);
  const Path = '/zonewright/';
  const Statement = [
    { Effect: 'Allow', Principal: { Service: ec2Principal(place.region) }, Action: 'sts:AssumeRole' },
  ];
  const AssumeRolePolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  const PermissionsBoundary = permissionsBoundaryArn(place);
  try {
    await iam.send(new CreateRoleCommand({ RoleName, Path, AssumeRolePolicyDocument, PermissionsBoundary }));
    await iam.send(new CreateInstanceProfileCommand({ InstanceProfileName: RoleName, Path }));
    await iam.send(new AddRoleToInstanceProfileCommand({ InstanceProfileName: RoleName, RoleName }));
  } finally {
    iam.destroy();
  }
}
