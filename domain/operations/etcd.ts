import { z } from 'zod';
import { HOUR } from '../durations.ts';
import { deprecatedBackupFields } from './deprecated-inputs.ts';
import { timeLimitMsSchema, zoneOperationInput, type OperationDefinition } from './definition.ts';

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
