import { z } from 'zod';
import { DAY, MINUTE } from '../durations.ts';
import { zoneFactsSchema } from '../zone/layout/facts.ts';
import { existingZoneSpecSchema, zoneSpecSchema } from '../zone/spec/spec.ts';
import { drainDeadlineMs } from './node.ts';
import { limitMs, onZone, operationInput, type OperationRow } from './row.ts';

/** Names that follow the promoted zone beside the wildcard. */
const followingNames = z.array(z.string().min(1)).max(100).default([]);

export const zoneOperations = {
  CreateZone: {
    summary: 'Create a zone: network, roles, authorities, machines, DNS, health gate',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: operationInput.extend({
      zone: z.string().min(1),
      spec: zoneSpecSchema,
      facts: zoneFactsSchema,
    }),
  },
  DestroyZone: {
    summary: 'Destroy a zone in the reverse order of its plan and prove that nothing is left',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    input: onZone,
  },
  UpdateZone: {
    summary: 'Bring a zone to what its file says: open and close ports; join, replace and remove machines',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({ spec: existingZoneSpecSchema, imageId: z.string().min(1), drainDeadlineMs }),
  },
  UpgradeZone: {
    summary:
      'Replace a zone by a new one: created, given its services, promoted, watched; then the old one goes',
    // Its parts are operations, each of which has its zone for itself; in between others work there as ever.
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({
      /** What the new zone is to be. */
      spec: zoneSpecSchema,
      facts: zoneFactsSchema,
      names: followingNames,
      soakMs: z
        .number()
        .int()
        .min(0)
        .max(30 * DAY)
        .default(10 * MINUTE),
      /** Also where it has volumes that nobody has declared recreatable, or cannot say whether it has. */
      loseVolumes: z.boolean().default(false),
    }),
  },
  WipeZone: {
    summary: 'Remove everything that bears the tags of a zone whose manifest is lost',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    input: onZone,
  },
  AdoptZone: {
    summary: 'Take over a zone that Temporal has forgotten: who changed it before changes nothing any more',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    input: onZone.extend({
      /** Also removes what bears the tags of the zone and is in no manifest. */
      remove: z.boolean().default(false),
    }),
  },
  MigrateZone: {
    summary: 'Bring a zone of an earlier release forward: certificate authorities, schedules, new borders',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({
      /** The image of the borders, and of every machine that joins later. */
      imageId: zoneFactsSchema.shape.imageId,
      /** How new borders reach Temporal. */
      temporal: zoneFactsSchema.shape.temporal,
      /** Ids of the schedules to rewrite. */
      schedules: z.array(z.string().min(1)).max(100).default([]),
      /** Replace the borders without registering them in service discovery, which runs on the directors. */
      directorsDown: z.boolean().default(false),
      drainDeadlineMs,
    }),
  },
  CheckDrift: {
    summary: 'Compare what is there of a zone with its manifest; change nothing',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'schedule', 'watch'],
    approval: false,
    onFailure: 'keep',
    input: onZone.extend({ limitMs: limitMs.optional() }),
  },
  PromoteZone: {
    summary: 'Lead the names of the environment to a zone, wait until the old answers are forgotten',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onZone.extend({
      names: followingNames,
      /** The zone that they lead to now; led elsewhere meanwhile, they stay. */
      onlyFrom: z.string().min(1).optional(),
      /** Percent of those who come that are led there; the others go where the names lead now. All without it. */
      share: z.number().int().min(0).max(100).optional(),
      /** Leads them nowhere instead, so that the zone can be destroyed. */
      withdraw: z.boolean().default(false),
    }),
  },
} as const satisfies Record<string, OperationRow>;
