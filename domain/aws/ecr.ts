/** Registries of ECR by their names. https://docs.aws.amazon.com/AmazonECR/latest/userguide/Registries.html */
export interface EcrRegistry {
  readonly host: string;
  readonly accountId: string;
  readonly region: string;
  /** What follows the region in names of AWS there. */
  readonly suffix: string;
  /** What follows the host, without its slash. */
  readonly repository: string;
}

/** @param image name of an image, or how names begin: `111122223333.dkr.ecr.eu-central-1.amazonaws.com/team/` */
export function ecrRegistry(image: string): EcrRegistry | undefined {
  const [, host, accountId, region, suffix, repository] =
    /^((\d{12})\.dkr\.ecr\.([a-z0-9-]+)\.(amazonaws\.(?:com|com\.cn|eu)))\/(.*)$/.exec(image) ?? [];
  if (!host || !accountId || !region || !suffix || repository === undefined) return undefined;
  return { host, accountId, region, suffix, repository };
}

/** What it takes to be known to a registry, and then to have an image of a repository. */
export const PULLING = [
  'ecr:GetAuthorizationToken',
  'ecr:BatchGetImage',
  'ecr:GetDownloadUrlForLayer',
] as const;
