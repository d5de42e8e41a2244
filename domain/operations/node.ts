import { z } from 'zod';
import { MINUTE } from '../durations.ts';
import { JOINING_ROLES } from '../zone/operations/join.ts';
import { wantedLabels } from '../zone/operations/label.ts';
import { onZone, type OperationRow } from './row.ts';
import { hostSchema } from '../hosts.ts';

/** How long pods may take to leave before a person is asked, milliseconds. */
export const drainDeadlineMs = z
  .number()
  .int()
  .positive()
  .default(15 * MINUTE);

/** What is said of a machine that shall go. */
const leaving = onZone.extend({
  machine: z.string().min(1),
  /** Absent for a machine that was begun and of which no instance is known. */
  instanceId: z
    .string()
    .regex(/^i-[0-9a-f]+$/, 'the id of an instance')
    .optional(),
  force: z.boolean().default(false),
  drainDeadlineMs,
});
/** Place of the worker's pool in the zone's list. */
const pool = z.number().int().min(0).optional();

export const nodeOperations = {
  NodeJoin: {
    summary: 'Join a machine to a zone: instance, certificates, routes, etcd member, gates, admission',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({
      role: z.enum(JOINING_ROLES),
      /** `worker-2`: named by whoever asks, so that asking twice asks for the same machine. */
      machine: z.string().min(1),
      pool,
      /** Where it is not EC2's. */
      host: hostSchema.optional(),
    }),
  },
  NodeRemove: {
    summary: 'Remove a node from a zone: drain, etcd member, node object, machine',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    input: leaving.extend({ last: z.boolean().default(false) }),
  },
  NodeReplace: {
    summary: 'Replace a node: another one joins and takes work, then the old one is removed',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'watch'],
    approval: true,
    onFailure: 'roll-back',
    input: leaving.extend({
      /** The machine that comes; a free slot without it. */
      joining: z.string().min(1).optional(),
      pool,
      /** Only while its machine is off: one that has come back meanwhile stays. */
      onlyOff: z.boolean().default(false),
      /** Also while it runs and two witnesses call it silent: it is switched off first. */
      orSilent: z.boolean().optional(),
    }),
  },
  LabelNode: {
    summary: 'Give labels to a node or take them away; groups decide which services may run there',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({ machine: z.string().min(1), labels: wantedLabels }),
  },
} as const satisfies Record<string, OperationRow>;
