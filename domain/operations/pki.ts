import { z } from 'zod';
import {
  ROTATION_PHASES,
  ROTATION_TARGETS,
  type RotationPhase,
  type RotationTarget,
} from '../pki/rotation-names.ts';
import { zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';

export const pkiOperations = {
  RotateKeys: {
    summary: "Replace a zone's machine keys, CAs, service account key or encryption key, in phases",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    shortInput: z.strictObject({
      zone: short.zone,
      targets: z
        .array(z.enum([...ROTATION_TARGETS, 'all']))
        .optional()
        .describe('What to replace. Required without `resume`.'),
      resume: short.flag('Continue the rotation that is under way.'),
      until: z.enum(ROTATION_PHASES).optional().describe('The last phase to run. Default: all that remain.'),
      restartPods: z
        .boolean()
        .optional()
        .describe('Restart the pods that know only the old Kubernetes CA. Default: true.'),
    }),

    input: zoneOperationInput.extend({
      /** What to replace. Empty to resume the rotation that is under way. */
      targets: z.array(z.enum([...ROTATION_TARGETS, 'all'])),
      /** The last phase to run. Default: all that remain. */
      until: z.enum(ROTATION_PHASES).optional(),
      /** Restart the pods that know only the old Kubernetes CA, before the API servers stop using it. */
      restartPods: z.boolean().default(true),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface RotateKeysResult {
  readonly zone: string;
  readonly targets: readonly RotationTarget[];
  /** The phases that this operation ran. */
  readonly phases: readonly RotationPhase[];
  /** The phases that remain. Empty if the rotation is complete. */
  readonly left: readonly RotationPhase[];
  /** The backup that holds the new keys. Absent if they are not in use yet, or the backup failed. */
  readonly backup?: string;
}

export interface PkiResults {
  readonly RotateKeys: RotateKeysResult;
}
