/** The parts of an ECR image name. https://docs.aws.amazon.com/AmazonECR/latest/userguide/Registries.html */
export interface EcrRegistry {
  readonly host: string;
  readonly accountId: string;
  readonly region: string;
  /** The partition's DNS suffix, such as `amazonaws.com`. */
  readonly suffix: string;
  /** The part of the image name after the registry host and its slash. */
  readonly repository: string;
}

/** Parses an ECR image name or a prefix of one. Returns `undefined` if the registry is not ECR. */
export function parseEcrImageName(image: string): EcrRegistry | undefined {
  const [, host, accountId, region, suffix, repository] =
    /^((\d{12})\.dkr\.ecr\.([a-z0-9-]+)\.(amazonaws\.(?:com|com\.cn|eu)))\/(.*)$/.exec(image) ?? [];
  if (!host || !accountId || !region || !suffix || repository === undefined) return undefined;
  return { host, accountId, region, suffix, repository };
}

/** The IAM actions needed to log in to ECR and pull an image. */
export const ECR_PULL_ACTIONS = [
  'ecr:GetAuthorizationToken',
  'ecr:BatchGetImage',
  'ecr:GetDownloadUrlForLayer',
] as const;
