import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** The traffic split of a roll, which `service.shift` then changes. Undo restores the split that was there before. */
export const serviceTraffic = defineResourceKind({
  kind: 'service-traffic',
  noun: 'traffic split',
  plan: z.strictObject({
    service: z.string(),
    first: z.number().int().min(1),
    percent: z.number().optional(),
    countAs: z.string().optional(),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
