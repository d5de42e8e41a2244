import { z } from 'zod';
import { registryMapSchema } from '../registry-map.ts';

/** The pod settings that the zone's rules check. */
const podNeedsSchema = z.object({
  images: z.array(z.string()),
  hostPaths: z.array(z.object({ path: z.string(), readOnly: z.boolean() })),
  /** The settings that give access to the whole node. */
  privileges: z.array(z.string()),
});
export type PodNeeds = z.output<typeof podNeedsSchema>;

/** An object without its content, which may be secret or large. */
const listedObjectSchema = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  name: z.string(),
  /** Ignored for a cluster-scoped kind. */
  namespace: z.string(),
  digest: z.string(),
  /** `copy`: a versioned copy of a ConfigMap or Secret. `service` selects the pods, and `autoscaler` scales them. */
  role: z.enum(['copy', 'service', 'autoscaler']).optional(),
  /** Set if the object is never deleted, because it may hold data. */
  keep: z.literal(true).optional(),
  pods: podNeedsSchema.optional(),
});
export type ListedObject = z.output<typeof listedObjectSchema>;

export const serviceObjectsSchema = z.object({
  namespace: z.string(),
  /** In the order in which they are applied. */
  objects: z.array(listedObjectSchema),
  /** The SHA-256 of the bundle, which has the objects' contents. */
  bundle: z.string().regex(/^[0-9a-f]{64}$/),
  /** Set by a recovery. It applies to the images in the bundle. */
  mapRegistry: registryMapSchema.optional(),
});
export type ServiceObjects = z.output<typeof serviceObjectsSchema>;
