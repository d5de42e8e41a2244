/**
 * Names of the IAM roles and policies. They are separate from the policy documents so that the CLI loads those lazily.
 */

/** The processes outside zones that call AWS. Each has its own IAM role. */
export const WORKER_ROLES = ['aws', 'pki', 'keeper', 'zone-proxy'] as const;
export type WorkerRole = (typeof WORKER_ROLES)[number];

/** `zone` is not a worker. It is the permissions boundary of the roles of zone machines and image builders. */
export const POLICY_HOSTS = [...WORKER_ROLES, 'zone'] as const;
export type PolicyHost = (typeof POLICY_HOSTS)[number];

/** Actions that the `aws` policy allows only on resources that zonewright has tagged. */
export const NEEDS_OUR_TAG =
  /^ec2:(Terminate|Stop|Start|Reboot|Release|Deregister|CreateTags|Delete(?!Route$))/;
