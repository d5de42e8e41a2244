import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Opens the release of an application, which `application.settle` closes. Undo puts back every object that it has changed. */
export const applicationRelease = defineResourceKind({
  kind: 'application-release',
  noun: 'release of the application',
  plan: z.strictObject({
    application: z.string(),
    /** `hash` is the `pod-template-hash` of a new version, if the release starts one. */
    deployments: z.array(
      z.strictObject({
        service: z.string(),
        name: z.string(),
        namespace: z.string(),
        hash: z.string().optional(),
      }),
    ),
  }),
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
