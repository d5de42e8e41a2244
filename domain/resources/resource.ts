import { z } from 'zod';

/**
 * A kind of resource that operations create and delete. `plan` is its desired state, and `ref` identifies it once it
 * exists. Both are plain JSON and are saved in histories and manifests, so they must never contain a secret.
 */
export interface ResourceKind<K extends string, Plan extends z.ZodType, Ref extends z.ZodType> {
  readonly kind: K;
  /** The singular display name, e.g. "VPC" or "route table". */
  readonly noun: string;
  readonly plan: Plan;
  readonly ref: Ref;
  /**
   * How a retried create avoids a duplicate. `token`: AWS accepts a client token. `name`: the resource's name is
   * unique. `tags`: it is looked up by tag, and created again only after waiting out AWS's eventual consistency.
   */
  readonly identity: 'token' | 'name' | 'tags';
  /** The IAM actions needed to describe, create and delete the resource, e.g. `ec2:CreateVpc`. */
  readonly actions: readonly string[];
  /** What the create activity waits for, as progress text: "the machine to boot and to register". */
  readonly waitsFor?: string;
  /** Seconds to wait before the first readiness check. Absent if the resource is ready at once. */
  readonly readySeconds?: number;
}

export const defineResourceKind = <K extends string, Plan extends z.ZodType, Ref extends z.ZodType>(
  kind: ResourceKind<K, Plan, Ref>,
): ResourceKind<K, Plan, Ref> => kind;

/**
 * The operation and step that created a resource. They are written as tags, and checked before reusing or deleting it.
 */
export const ownerSchema = z.strictObject({
  environment: z.string(),
  /** Absent for resources that belong to no zone, such as images and delegation sets. */
  zone: z.string().optional(),
  role: z.string().optional(),
  operation: z.string(),
  step: z.string(),
  /** Starts at 1, and increases each time the step's resource is deliberately recreated. */
  incarnation: z.number().int().min(1),
  name: z.string(),
  version: z.string().optional(),
});
export type Owner = z.infer<typeof ownerSchema>;

export const TAG_PREFIX = 'zonewright:';

/** The ownership tags of a resource. `attempt` distinguishes duplicates that retries of one step created. */
export function ownerTags(owner: Owner, attempt: number): Record<string, string> {
  const { name, incarnation, ...rest } = owner;
  const tags: Record<string, string> = { Name: name };
  for (const [key, value] of Object.entries(rest)) if (value !== undefined) tags[TAG_PREFIX + key] = value;
  tags[`${TAG_PREFIX}incarnation`] = String(incarnation);
  tags[`${TAG_PREFIX}attempt`] = String(attempt);
  return tags;
}

/**
 * Encodes owner tags as object metadata (ASCII only), which S3 writes with the object instead of in a second request.
 */
export const tagsToMetadata = (tags: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(tags)
      .filter(([key]) => key.startsWith(TAG_PREFIX))
      .map(([key, value]) => [key.replace(':', '-'), encodeURIComponent(value)]),
  );

export const tagsMatchOwner = (owner: Owner, tags: Readonly<Record<string, string>>): boolean =>
  tags[`${TAG_PREFIX}operation`] === owner.operation &&
  tags[`${TAG_PREFIX}step`] === owner.step &&
  tags[`${TAG_PREFIX}incarnation`] === String(owner.incarnation);

export const attemptNumberFromTags = (tags: Readonly<Record<string, string>>): number =>
  Number(tags[`${TAG_PREFIX}attempt`] ?? 0);
