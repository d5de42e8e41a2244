/**
 * The IAM statements that confine EC2 actions to zonewright's resources. EC2 authorizes each resource of a call
 * separately: an existing resource by its tags, and a new resource by the tags in the request.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
 */
import { partitionOf } from '../aws/partitions.ts';
import { CONTROL_PLANE_TAG } from '../control-plane/machine.ts';
import type { AccountRegion } from '../aws/account-names.ts';
import type { PolicyStatement } from './policy.ts';

const OWNER_TAG = 'zonewright:operation';

export const IS_OWN_RESOURCE = { Null: { [`aws:ResourceTag/${OWNER_TAG}`]: 'false' } } as const;

/** Leaves the account open: images and snapshots have none in their ARNs, and a shared resource has its owner's. */
export const ec2Arn = ({ region }: AccountRegion, resource: string): string =>
  `arn:${partitionOf(region)}:ec2:${region}:*:${resource}`;

/** Actions that create a resource with an ARN. The other `Create` actions change an existing resource. */
const CREATES = /^ec2:(Allocate|Run|Create(?!(Tags|Route|NetworkAclEntry|SubnetCidrReservation)$))/;

/** Actions that need no existing resource. */
const ONLY_CREATES = /^ec2:(AllocateAddress|CreateInternetGateway|CreateVpc|CreateVolume)$/;

/** The resource types on which an action cannot require the tag. No action accepts a type of another row. */
const UNTAGGED_TYPES: Readonly<Record<string, readonly string[]>> = {
  // A source image is another account's, and this action has no tag condition for an existing network interface.
  'ec2:RunInstances': ['image', 'snapshot', 'network-interface', 'spot-instances-request'],
  // A subnet returns to its VPC's default ACL, which has no tags. The subnet itself must have the tag.
  'ec2:ReplaceNetworkAclAssociation': ['network-acl'],
  'ec2:GetSecurityGroupsForVpc': ['vpc'],
};

/** Grants EC2 actions on zonewright's resources. Connections to other networks also need `allowedNetworksPolicy`. */
export function ownEc2Statements(actions: readonly string[], place: AccountRegion): PolicyStatement[] {
  const Resource = [ec2Arn(place, '*/*')];
  return [
    {
      Effect: 'Allow',
      Action: actions.filter((action) => !ONLY_CREATES.test(action) && !action.endsWith('ForVpc')),
      Resource,
      Condition: IS_OWN_RESOURCE,
    },
    {
      Effect: 'Allow',
      Action: actions.filter((action) => CREATES.test(action) && !action.endsWith('PeeringConnection')),
      Resource,
      Condition: { Null: { [`aws:RequestTag/${OWNER_TAG}`]: 'false' } },
    },
    {
      Effect: 'Allow',
      Action: ['ec2:CreateTags'],
      Resource,
      Condition: { Null: { 'ec2:CreateAction': 'false' } },
    },
    {
      Effect: 'Allow',
      Action: Object.keys(UNTAGGED_TYPES),
      Resource: Object.values(UNTAGGED_TYPES).flatMap((types) =>
        types.map((type) => ec2Arn(place, `${type}/*`)),
      ),
    },
  ];
}

/** The control plane's resources also have the tag that the other statements require. */
export const DENY_CONTROL_PLANE_RESOURCES: PolicyStatement = {
  Effect: 'Deny',
  Action: ['ec2:*'],
  Resource: ['*'],
  Condition: { Null: { [`aws:ResourceTag/${CONTROL_PLANE_TAG}`]: 'false' } },
};

/** For the permissions boundary: the `aws` worker writes the machines' policies, so it could use whatever they may do. */
export const denyForeignMachines = (place: AccountRegion): PolicyStatement => ({
  Effect: 'Deny',
  Action: ['ec2:*'],
  Resource: [ec2Arn(place, 'instance/*'), ec2Arn(place, 'security-group/*')],
  Condition: { Null: { [`aws:ResourceTag/${OWNER_TAG}`]: 'true' } },
});
