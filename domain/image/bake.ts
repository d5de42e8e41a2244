import { z } from 'zod';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { IMAGE_FEATURES } from '../recipe.ts';
import { rootVolume } from '../volume.ts';
import { ACCOUNT_ID } from '../aws/identifiers.ts';

/**
 * Version of the image build process. Increment it when the same recipe would produce a different image, so that old
 * images are not reused.
 */
export const BAKE_FORMAT = 2;

/** The recipe name under which a self-test bakes its temporary image. */
export const SELF_TEST_RECIPE = 'aws-self-test';

/** The inputs that identify a bake (an image build). */
export const bakeInputsSchema = z.strictObject({
  accountId: z.string().regex(ACCOUNT_ID, 'twelve digits'),
  region: z.string().min(1),
  /** The source AMI. It is given by id, because a name can later refer to another image. */
  sourceImageId: z.string().startsWith('ami-'),
  /**
   * Set if the builder upgrades the source image's packages. The result depends on the day, so such bakes of the same
   * content are numbered from 1, and each has its own id.
   */
  securityUpdates: z.int().min(1).optional(),
  /** The deadline of a self-test, at which the bake's machines power off. It gives the self-test an image of its own. */
  expiresAt: z.iso.datetime().optional(),
  recipe: z.strictObject({
    name: z.string(),
    digest: z.string().regex(/^[0-9a-f]{64}$/),
    archiveSha256: z.string().regex(/^[0-9a-f]{64}$/),
    architecture: z.enum(['x86_64', 'arm64']),
    instanceType: z.string(),
    /** The root volume of the builder, and therefore of the image. */
    rootVolume: rootVolume.optional(),
    options: z.strictObject({ encrypted: z.boolean(), imdsV2Only: z.boolean() }),
    /** Optional features of the recipe that were left out of the image. Default: none. */
    lacks: z.array(z.enum(IMAGE_FEATURES)).optional(),
    /**
     * The image's Kubernetes minor version, such as `1.36`. Set only if the recipe's boot test checks for a version.
     */
    kubernetes: z.string().optional(),
    /** The full Kubernetes version, such as `1.36.3`, if the boot test checks for that. */
    kubernetesPatch: z.string().optional(),
    /** The image's etcd minor version, such as `3.7`, if the boot test checks for one. */
    etcd: z.string().optional(),
    /**
     * The zonewright release of the agents in the image. It is the CLI's release, which can differ from the Temporal
     * workers'.
     */
    release: z.string().optional(),
    /** Set if the recipe's API server has the flags that encrypt Secrets. */
    encryptsSecrets: z.literal(true).optional(),
    /** Set if the recipe's API server takes the flags that depend on the zone file. */
    supportsHardening: z.literal(true).optional(),
    /** Set if the recipe's API server takes the issuer of its tokens from the join agent. */
    supportsAwsRoles: z.literal(true).optional(),
  }),
});
export type BakeInputs = z.output<typeof bakeInputsSchema>;

/** Returns the id of an image build: a hash of its inputs, so equal inputs give the same id. */
export function bakeId(content: BakeInputs): string {
  const { accountId, region, sourceImageId, securityUpdates, expiresAt, recipe } = content;
  const { digest, architecture, options } = recipe;
  const text = canonicalJson({
    format: BAKE_FORMAT,
    accountId,
    region,
    sourceImageId,
    digest,
    architecture,
    options,
    securityUpdates,
    expiresAt,
  });
  return sha256Hex(text).slice(0, 32);
}

/**
 * Chooses which bake of some content a request means. By default it is the one with the latest security updates, so that
 * no later request returns to an image without them.
 *
 * @param images the verified images, of any content
 * @param again asks for new security updates, and therefore for a bake that has no image yet
 */
export function withSecurityUpdates(
  content: BakeInputs,
  images: readonly Pick<BakeInputs & { bake: string }, 'bake' | 'securityUpdates'>[],
  again: boolean,
): BakeInputs {
  const numbers = images.flatMap(({ bake, securityUpdates }) =>
    bake === bakeId({ ...content, securityUpdates }) ? (securityUpdates ?? []) : [],
  );
  const securityUpdates = Math.max(0, ...numbers) + (again ? 1 : 0);
  return securityUpdates === 0 ? content : { ...content, securityUpdates };
}

/** The workflow id of a bake. Concurrent requests for the same content share one workflow. */
export const bakeWorkflowId = (content: BakeInputs): string => `bake-${bakeId(content)}`;

export interface BakeResult {
  readonly imageId: string;
  readonly bakeId: string;
  /** True if an existing verified image was reused. */
  readonly adopted: boolean;
}

/** The result that a builder uploads before it powers off. It comes from the machine, so it is untrusted. */
export const bakeResultSchema = z.object({
  ok: z.boolean(),
  error: z.string().optional(),
  /** The command that failed, if any, with the last lines of its output. */
  ended: z.object({ command: z.string(), code: z.number(), said: z.array(z.string()) }).optional(),
  /** End of the log of a bake that failed. */
  lastLines: z.array(z.string()).optional(),
  seconds: z.number(),
});

/** The result of a boot test. `checks` is absent if the test could not start. */
export const bootTestResultSchema = bakeResultSchema.extend({
  checks: z
    .array(z.object({ check: z.string(), ok: z.boolean(), problem: z.string().optional() }))
    .optional(),
});
export type BootTestResult = z.infer<typeof bootTestResultSchema>;
