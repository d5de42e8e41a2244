import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** Cordons a node, and records the responsible operation in an annotation. */
export const nodeCordon = defineResourceKind({
  kind: 'node-cordon',
  noun: 'node cordon',
  plan: z.strictObject({
    /** Name of the Node object. */
    node: z.string(),
    instanceId: z.string(),
  }),
  /** `id` is the uid of the Node object. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});

/** Annotation that names the operation that cordoned a node. Only that operation uncordons it. */
export const CORDONED_BY_ANNOTATION = 'zonewright.dev/cordoned-by';
