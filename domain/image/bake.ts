import { z } from 'zod';
import { EXTRAS } from '../recipe.ts';
import { rootVolume } from '../volume.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';

/** Raised when what the builder does with the same recipe changes, so that nothing older is taken for it. */
export const BAKE_FORMAT = 2;

/** What makes two bakes the same bake. */
export const bakeContentSchema = z.strictObject({
  accountId: z.string().regex(/^\d{12}$/, 'twelve digits'),
  region: z.string().min(1),
  /** The AMI that the recipe is applied to, by id: a name can come to mean another image. */
  sourceImageId: z.string().startsWith('ami-'),
  recipe: z.strictObject({
    name: z.string(),
    digest: z.string().regex(/^[0-9a-f]{64}$/),
    archiveSha256: z.string().regex(/^[0-9a-f]{64}$/),
    architecture: z.enum(['x86_64', 'arm64']),
    instanceType: z.string(),
    /** Of the builder, and so of the image. */
    rootVolume: rootVolume.optional(),
    options: z.strictObject({ encrypted: z.boolean(), imdsV2Only: z.boolean() }),
    /** What zones may ask for and the recipe would have, but was left out; nothing without it. */
    lacks: z.array(z.enum(EXTRAS)).optional(),
    /** Minor version, `1.36`, where the recipe says it. */
    kubernetes: z.string().optional(),
    /** The release of the client that packed the agents, which can differ from that of the Temporal workers. */
    release: z.string().optional(),
  }),
});
export type BakeContent = z.output<typeof bakeContentSchema>;

/** Id of a bake: the same content has the same id, whoever asks and whenever. */
export function bakeId({ accountId, region, sourceImageId, recipe }: BakeContent): string {
  const { digest, architecture, options } = recipe;
  const text = canonicalJson({
    format: BAKE_FORMAT,
    accountId,
    region,
    sourceImageId,
    digest,
    architecture,
    options,
  });
  return sha256Hex(text).slice(0, 32);
}

/** Workflow id of a bake; concurrent callers meet there. */
export const bakeWorkflowId = (content: BakeContent): string => `bake-${bakeId(content)}`;

export interface BakeResult {
  readonly imageId: string;
  readonly bakeId: string;
  /** True when the image had been baked and verified before. */
  readonly adopted: boolean;
}
