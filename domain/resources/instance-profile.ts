import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** An IAM instance profile with one role. A new profile takes a few seconds to become visible to EC2. */
export const instanceProfile = defineResourceKind({
  kind: 'instance-profile',
  noun: 'instance profile',
  plan: z.strictObject({ profileName: z.string().max(128), roleName: z.string().max(64) }),
  ref: z.object({ id: z.string(), arn: z.string(), profileName: z.string() }),
  identity: 'name',
  actions: [
    'iam:GetInstanceProfile',
    'iam:CreateInstanceProfile',
    'iam:AddRoleToInstanceProfile',
    'iam:RemoveRoleFromInstanceProfile',
    'iam:DeleteInstanceProfile',
    'iam:TagInstanceProfile',
    'iam:ListInstanceProfiles',
  ],
});
