import { z } from 'zod';
import { defineResourceKind } from './resource.ts';
import { policyStatement } from './role.ts';

/** The name of the role, and of its instance profile, that `aws setup` creates for all builders. It has no rights of its own. */
export const builderRoleName = (region: string): string => `zonewright-builder-${region}`;

export const BUILDER_POLICY_STEP = 'access/policy';

/** One bake's rights, as an inline policy of the builders' role. It cannot be tagged, so its name says who owns it. */
export const builderPolicy = defineResourceKind({
  kind: 'builder-policy',
  noun: 'IAM policy',
  plan: z.strictObject({
    /** The rights apply only to instances in this VPC. */
    vpcId: z.string(),
    statements: z.array(policyStatement),
  }),
  /** `id` is the policy's name. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [
    'iam:GetInstanceProfile',
    'iam:GetRole',
    'iam:ListRolePolicies',
    'iam:PutRolePolicy',
    'iam:DeleteRolePolicy',
  ],
});
