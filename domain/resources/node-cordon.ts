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
  /** `id` is the uid of the Node object. `successors` has, by service, the instance id of the node that takes over. */
  ref: z.object({ id: z.string(), successors: z.record(z.string(), z.string()).optional() }),
  identity: 'name',
  actions: [],
});

/** Annotation that names the operation that cordoned a node. Only that operation uncordons it. */
export const CORDONED_BY_ANNOTATION = 'zonewright.dev/cordoned-by';

/** Annotation suffix for a node that was already cordoned before the operation. The undo leaves it cordoned. */
export const ALREADY_CORDONED = ' (it was cordoned before)';

/** The id of a SpotInterruption workflow, which drains without the zone lock. */
export const isSpotDrain = (operation: string): boolean => operation.startsWith('spot-');

/** The operation whose undo would uncordon a node with these annotations. A spot node's drain is never undone. */
export function operationThatCordoned(
  annotations: Readonly<Record<string, string>> = {},
): string | undefined {
  const by = annotations[CORDONED_BY_ANNOTATION]?.replace(ALREADY_CORDONED, '');
  return by === undefined || isSpotDrain(by) ? undefined : by;
}
