import { z } from 'zod';
import { renderedResourcesSchema } from '../kubernetes/initial-resources.ts';
import { pendingResourcesSchema } from '../kubernetes/resource-changes.ts';
import { zoneFactsSchema } from '../layout/facts.ts';

const automationSchema = z.enum(['backup schedule', 'drill schedule', 'watch', 'spot watch', 'pool watch']);
export type Automation = z.output<typeof automationSchema>;

/** The parts of UpdateZone's input that do not come from the zone file. Each is absent if it does not change. */
export const settingsRequestSchema = z.object({
  /** How borders connect to Temporal from now on. */
  temporal: zoneFactsSchema.shape.temporal.optional(),
  /** Earlier images that directors and worker nodes may keep. Default: those of the manifest, unless the image changes. */
  keptImages: z.array(z.string()).optional(),
  /** `rendered` describes all entries of the spec's `resources`. */
  resources: pendingResourcesSchema.extend({ rendered: z.array(renderedResourcesSchema) }).optional(),
  /** What the zone should have and Temporal lacks. The update creates it again. */
  missing: z.array(automationSchema).optional(),
});
export type SettingsRequest = z.output<typeof settingsRequestSchema>;
