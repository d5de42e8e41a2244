import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import { DNS_LABEL } from '../kubernetes-names.ts';
import type { RestoreObjectsResult } from '../objects/summary.ts';
import { registryMapSchema } from '../registry-map.ts';

export const namespaceNameSchema = z.string().regex(DNS_LABEL, 'the name of a namespace, e.g. "shop"');

/** The input fields that say which objects are restored, and how. */
export const objectRestoreFields = {
  backup: z.string().regex(/^[^/]+$/, 'the name of a backup'),
  /** The zone that the backup was taken of (default: `zone`). It need not exist any more. */
  sourceZone: z
    .string()
    .regex(/^[^/]+$/, 'the name of a zone')
    .optional(),
  /** The only namespace to restore (default: all namespaces, and the cluster-scoped objects). */
  namespace: namespaceNameSchema.optional(),
  /** Leaves out or disarms the objects that could change the source zone's cloud resources or take its traffic. */
  isolated: z.boolean().optional(),
  mapRegistry: registryMapSchema.optional(),
};

/** What the plan of a restore depends on. */
export const objectRestoreRequest = z.strictObject({
  zone: zoneOperationInput.shape.zone,
  bucket: zoneOperationInput.shape.bucket,
  ...objectRestoreFields,
});

export const objectOperations = {
  RestoreObjects: {
    summary: 'Restore Kubernetes objects from a proven backup into a running zone',
    conflicts: 'zone',
    again: 'refused',
    // A scheduled drill starts it as a child operation.
    startedBy: ['person', 'schedule'],
    approval: true,
    onFailure: 'keep',
    alsoDoneBy: ['EtcdRestore'],
    shortInput: z.strictObject({
      zone: short.zone,
      backup: short.backup,
      namespace: short.text('Restore only the objects of this namespace.').optional(),
      allNamespaces: short.flag('Restore the objects of all namespaces, and the cluster-scoped ones.'),
      fromZone: short
        .text('Take the objects from a backup of this zone, which need not exist any more.')
        .optional(),
    }),

    input: zoneOperationInput.extend({
      ...objectRestoreFields,
      /** Set by a parent operation that has just created the zone, so there is nothing for a safety backup to save. */
      isNewZone: z.literal(true).optional(),
      /** The time limit of each long step: planning, the safety backup, and writing the objects. */
      limitMs: timeLimitMsSchema.default(2 * HOUR),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface ObjectResults {
  readonly RestoreObjects: RestoreObjectsResult;
}
