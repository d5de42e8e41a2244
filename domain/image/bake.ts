import { z } from 'zod';
import { canonicalJson, sha256Hex } from '../hash.ts';
import { EXTRAS } from '../recipe.ts';
import { rootVolume } from '../volume.ts';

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

/** What a builder leaves before it powers off. Written by the machine: evidence, to be parsed like any input. */
export const bakeResultSchema = z.object({
  ok: z.boolean(),
  error: z.string().optional(),
  /** The command that failed, where that is why, with the last lines that it said. */
  ended: z.object({ command: z.string(), code: z.number(), said: z.array(z.string()) }).optional(),
  /** End of the log of a bake that failed. */
  lastLines: z.array(z.string()).optional(),
  seconds: z.number(),
});
export type BuilderResult = z.infer<typeof bakeResultSchema>;

/** What the machine of a boot test leaves; `checks` is absent when it could not even begin. */
export const bootTestResultSchema = bakeResultSchema.extend({
  checks: z
    .array(z.object({ check: z.string(), ok: z.boolean(), problem: z.string().optional() }))
    .optional(),
});
export type BootTestResult = z.infer<typeof bootTestResultSchema>;
