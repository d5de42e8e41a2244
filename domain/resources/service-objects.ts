import { z } from 'zod';
import { serviceObjectsSchema } from '../services/spec/deployment.ts';
import { defineResourceKind } from './resource.ts';

/** Applies the objects beside a service's Deployment. Undo deletes those that it created, and applies the former ones. */
export const serviceObjects = defineResourceKind({
  kind: 'service-objects',
  noun: 'Kubernetes objects of the service',
  plan: z.strictObject({
    service: z.string(),
    /** `start`: what new pods need. `traffic`: changes to the Services that select them, which must wait until they are ready. */
    stage: z.enum(['start', 'traffic']),
    wanted: serviceObjectsSchema.optional(),
    former: serviceObjectsSchema.optional(),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
