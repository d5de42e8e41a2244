import { z } from 'zod';
import { definitionSchema } from '../discovery/values.ts';
import { defineResourceKind } from './resource.ts';

/**
 * A service's routing settings, stored at `/definitions/<service>` in the discovery etcd. Undo restores the previous
 * ones.
 */
export const serviceDefinition = defineResourceKind({
  kind: 'service-definition',
  noun: 'service definition',
  plan: z.strictObject({
    service: z.string(),
    definition: definitionSchema,
    before: definitionSchema.optional(),
  }),
  /** `id` is the definition's key in the discovery etcd. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
