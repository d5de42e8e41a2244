/**
 * Names of the workers' IAM roles and policies. They are kept apart so that the CLI can load the policy documents
 * lazily.
 */

/** The processes outside zones that call AWS. Each has its own IAM role. */
export const WORKER_ROLES = ['aws', 'pki', 'keeper', 'zone-proxy'] as const;

/** The workflow worker calls AWS, and has an IAM role, only if a payload key is in KMS. */
export const ALL_WORKER_ROLES = [...WORKER_ROLES, 'workflows'] as const;
export type WorkerRole = (typeof ALL_WORKER_ROLES)[number];

/** The worker roles of an account whose payload keys are protected by these KMS keys. */
export const workerRolesFor = (payloadKmsKeys: readonly string[] = []): readonly WorkerRole[] =>
  payloadKmsKeys.length === 0 ? WORKER_ROLES : ALL_WORKER_ROLES;

/**
 * The names of the IAM policies: one per worker role, and `zone`, the permissions boundary for machines and image
 * builders.
 */
export type IamPolicyName = WorkerRole | 'zone';

export const iamPolicyNamesFor = (payloadKmsKeys?: readonly string[]): readonly IamPolicyName[] => [
  ...workerRolesFor(payloadKmsKeys),
  'zone',
];

/** Matches the EC2 actions that the `aws` worker's policy allows only on resources that zonewright has tagged. */
export const TAG_RESTRICTED_ACTIONS = /^ec2:(?!Describe|GetSubnetCidrReservations)/;
