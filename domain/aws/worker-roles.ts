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
export const POLICY_HOSTS = [...WORKER_ROLES, 'zone'] as const;
export type PolicyHost = (typeof POLICY_HOSTS)[number];

/** Matches the EC2 actions that the `aws` worker's policy allows only on resources that zonewright has tagged. */
export const NEEDS_OUR_TAG =
  /^ec2:(Terminate|Stop|Start|Reboot|Release|Deregister|CreateTags|Delete(?!Route$))/;
