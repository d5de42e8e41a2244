import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** A zone's public service account keys in the key set of the token issuer: see `domain/aws/token-issuer.ts`. */
export const issuerKeys = defineResourceKind({
  kind: 'issuer-keys',
  noun: 'published service account key',
  plan: z.strictObject({ zone: z.string() }),
  /** `id` is the name of the zone. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: ['s3:GetObject', 's3:PutObject'],
});
