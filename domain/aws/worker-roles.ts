/** Whose IAM policies there are; apart from what these are made of, which commands load only when they print them. */

/** Processes outside of zones that ask AWS anything, each with a role of its own. */
export const WORKER_ROLES = ['aws', 'pki', 'keeper', 'zone-proxy'] as const;
export type WorkerRole = (typeof WORKER_ROLES)[number];

/** `zone` is no worker's own: machines of zones and builders get their roles from `aws`, and this is the most that these may. */
export const POLICY_HOSTS = [...WORKER_ROLES, 'zone'] as const;
export type PolicyHost = (typeof POLICY_HOSTS)[number];

/** Actions that the `aws` policy allows only on resources that zonewright has tagged. */
export const NEEDS_OUR_TAG =
  /^ec2:(Terminate|Stop|Start|Reboot|Release|Deregister|CreateTags|Delete(?!Route$))/;
