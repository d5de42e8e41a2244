import { z } from 'zod';
import { defineResourceKind } from './resource.ts';

/** The PodDisruptionBudget of a service, covering the pods of all its versions. Undo restores the previous budget. */
export const disruptionBudget = defineResourceKind({
  kind: 'disruption-budget',
  noun: 'disruption budget',
  plan: z.strictObject({ service: z.string(), minAvailable: z.number().int().min(0) }),
  /** `id` is the uid of the PodDisruptionBudget. */
  ref: z.object({ id: z.string() }),
  identity: 'name',
  actions: [],
});
