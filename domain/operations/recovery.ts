import { z } from 'zod';
import { DAY, MINUTE } from '../durations.ts';
import { DEFAULT_DRILL_TIMEOUT_MS } from '../etcd/drill-settings.ts';
import { MAX_ZONES } from '../zone/layout/addresses.ts';
import { zoneFactsSchema } from '../zone/layout/facts.ts';
import { zoneSpecSchema } from '../zone/spec/spec.ts';
import { zoneNameSchema, zoneNumber } from '../zone/spec/zone-names.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import { objectRestoreFields } from './objects.ts';
import type { RecoveryReport } from '../recovery/report.ts';
import { registryMapSchema } from '../registry-map.ts';

const mapRegistry = registryMapSchema
  .max(20)
  .optional()
  .describe('Entries `FROM=TO`: pull the images of the registry or repository prefix FROM from TO.');

export const recoveryOperations = {
  RecoverZone: {
    summary: 'Create a zone from a backup: create it, restore the Kubernetes objects, and start the services',
    // Each child operation locks the new zone. The source zone is not locked, and need not exist.
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    // After a disaster, a zone that lacks one service is worth more than none.
    onFailure: 'keep',
    includes: ['CreateZone', 'RestoreObjects', 'ApplyServices'],
    shortInput: z.strictObject({
      ...short.zoneDocument,
      fromBackup: short.text("`ZONE` for that zone's newest proven backup, or `ZONE/BACKUP`."),
      mapRegistry,
    }),

    input: zoneOperationInput.extend({
      /** The specification of the new zone, whose name is `zone`. */
      spec: zoneSpecSchema,
      facts: zoneFactsSchema,
      /** Lets a temporary instance connect to the zone proxy before the zone is built. */
      probeZoneProxy: z.literal(true).optional(),
      /** The zone that the backup was taken of. */
      sourceZone: zoneNameSchema,
      backup: objectRestoreFields.backup,
      mapRegistry,
    }),
  },
  RecoveryDrill: {
    summary: "Build a temporary zone from a zone's backup, check its services, and destroy it",
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    // Creating a schedule approves its drills in advance.
    approval: true,
    onFailure: 'roll-back',
    shortInput: z.strictObject({
      zone: short.zone,
      backup: short.backup.default('latest'),
      into: short.text('The name of the temporary zone (default: a free one).').optional(),
      timeout: short.duration('Fail if the services do not answer within this time (default: `2h`).'),
      mapRegistry,
    }),

    input: zoneOperationInput.extend({
      zone: zoneNameSchema,
      /** Default: the newest proven backup. */
      backup: objectRestoreFields.backup.optional(),
      mapRegistry,
      /** The numbers that the temporary zone may have. Default: all. */
      into: z.array(zoneNumber).min(1).max(MAX_ZONES).optional(),
      /** The drill fails if the services do not answer within this time. */
      timeoutMs: z.number().int().min(MINUTE).max(DAY).default(DEFAULT_DRILL_TIMEOUT_MS),
      /** Half of this limit caps `timeoutMs`. The other half is left for destroying the temporary zone. */
      limitMs: timeLimitMsSchema.optional(),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface RecoveryResults {
  readonly RecoverZone: RecoveryReport;
  readonly RecoveryDrill: RecoveryReport;
}
