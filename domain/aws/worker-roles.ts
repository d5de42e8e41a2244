/**
 * Names of the workers' IAM roles and policies. They are kept apart so that the CLI can load the policy documents
 * lazily.
 */

/** The processes outside zones that call AWS. Each has its own IAM role. */
export const WORKER_ROLES = ['aws', 'pki', 'keeper', 'zone-proxy'] as const;
export type WorkerRole = (typeof WORKER_ROLES)[number];

/**
 * The names of the IAM policies: one per worker role, and `zone`, the permissions boundary for machines and image
 * builders.
 */
export const IAM_POLICY_NAMES = [...WORKER_ROLES, 'zone'] as const;
export type IamPolicyName = (typeof IAM_POLICY_NAMES)[number];

/** Matches the EC2 actions that the `aws` worker's policy allows only on resources that zonewright has tagged. */
export const TAG_RESTRICTED_ACTIONS =
  /^ec2:(Terminate|Stop|Start|Reboot|Release|Deregister|CreateTags|Delete(?!Route$))/;
