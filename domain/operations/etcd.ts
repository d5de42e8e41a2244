import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { deprecatedBackupFields } from './deprecated-inputs.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';
import { ETCD_CLUSTERS } from '../etcd/clusters.ts';

export const etcdOperations = {
  EtcdBackupRestore: {
    summary: "Back up a zone's etcd to the zone store, and prove it by restoring it into a scratch etcd",
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'roll-back',
    input: zoneOperationInput.extend({
      limitMs: timeLimitMsSchema.default(4 * HOUR),
      ...deprecatedBackupFields,
    }),
  },
  ProveBackup: {
    summary: 'Prove a backup again by restoring it into a scratch etcd',
    conflicts: 'nothing',
    again: 'shares',
    startedBy: ['person', 'schedule'],
    approval: false,
    onFailure: 'roll-back',
    input: zoneOperationInput.extend({
      backup: z.string().min(1),
      limitMs: timeLimitMsSchema.default(2 * HOUR),
    }),
  },
  MaintainEtcd: {
    summary: "Defragment the members of a zone's etcd, or clear its alarms",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'schedule'],
    approval: true,
    onFailure: 'roll-back',
    input: zoneOperationInput
      .extend({
        task: z.enum(['defrag', 'disarm']),
        /** Default: both clusters. */
        cluster: z.enum(ETCD_CLUSTERS).optional(),
        /** For `defrag`: include members that would hardly shrink. For `disarm`: skip members that do not respond. */
        force: z.boolean().default(false),
        /** For `disarm`: also clear CORRUPT alarms. */
        corrupt: z.boolean().default(false),
        limitMs: timeLimitMsSchema.default(4 * HOUR),
      })
      .refine(({ task, corrupt }) => task === 'disarm' || !corrupt, {
        path: ['corrupt'],
        error: 'false: only the task "disarm" clears alarms',
      }),
  },
  EtcdRestore: {
    summary: "Restore a zone's etcd from a proven backup onto a new director",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    input: zoneOperationInput.extend({ backup: z.string().min(1) }),
  },
} as const satisfies Record<string, OperationDefinition>;
