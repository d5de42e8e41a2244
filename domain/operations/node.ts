import { z } from 'zod';
import { MINUTE } from '../durations.ts';
import { JOINING_ROLES } from '../pki/facts.ts';
import { labelChangesSchema } from '../zone/spec/label-changes.ts';
import { zoneOperationInput, type OperationDefinition } from './definition.ts';
import { automaticRepairSchema } from '../automatic-repair.ts';
import * as short from './short-inputs.ts';
import { externalHostSchema } from '../hosts.ts';
import { nodeToReplaceSchema, SPOT_BATCH_SIZE } from '../zone/automation/spot.ts';
import { INSTANCE_ID } from '../aws/identifiers.ts';

/** How long a drain may take before the user is asked what to do. */
export const drainDeadlineMs = z
  .number()
  .int()
  .positive()
  .default(15 * MINUTE);

/** The input fields that identify a machine to remove. */
const removalInput = zoneOperationInput.extend({
  machine: z.string().min(1),
  /** Absent if the machine's creation began but no instance id was recorded. */
  instanceId: z.string().regex(INSTANCE_ID, 'the id of an EC2 instance').optional(),
  force: z.boolean().default(false),
  drainDeadlineMs,
  /** When EC2 reclaims this spot instance. The drain then asks no question. */
  terminatesAt: z.iso.datetime().optional(),
});
/** The index of the worker node's pool in the zone file. */
const pool = z.number().int().min(0).optional();

/** Launches an image and settings that such a machine has worked with, even if the zone manifest has newer ones. */
const provenSettings = z.literal(true).optional();

const poolName = short.text('The name of the worker node pool, instead of `pool`.').optional();

/** The most nodes that one NodeJoin adds to a pool. */
export const MAX_SCALE_UP = 20;

export const nodeOperations = {
  NodeJoin: {
    summary:
      'Join a machine to a zone: launch it, set up its certificates, routes and etcd member, check its health, make it schedulable',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'watch'],
    approval: true,
    onFailure: 'roll-back',
    alsoDoneBy: ['NodeReplace'],
    shortInput: z.strictObject({
      zone: short.zone,
      role: z.enum(JOINING_ROLES).default('worker').describe('The role of the new machine.'),
      pool: short.wholeNumber(
        0,
        short.MAX_COUNT,
        'The index of the worker node pool, from 0 (required if there are several).',
      ),
      poolName,
      machine: short
        .text('The name of the new machine, e.g. `worker-2` (default: the lowest free number).')
        .optional(),
    }),

    input: zoneOperationInput.extend({
      role: z.enum(JOINING_ROLES),
      /** The name, such as `worker-2`. The caller chooses it, so a repeated request means the same machine. */
      machine: z.string().min(1),
      pool,
      provenSettings,
      /** Set for a host that is not an EC2 instance. */
      host: externalHostSchema.optional(),
      /** Joins a replacement for each of these spot nodes, instead of `machine`. */
      interrupted: z.array(nodeToReplaceSchema).min(1).max(SPOT_BATCH_SIZE).optional(),
      /** Joins up to `count` nodes to `pool`, within its maximum, instead of `machine`. */
      scaleUp: z
        .strictObject({
          count: z.number().int().min(1).max(MAX_SCALE_UP),
          /** Default: all availability zones of the pool. */
          availabilityZones: z.array(z.string()).min(1).optional(),
          /** How long the first node may take for each stage after its launch. Default: 30 minutes. */
          giveUpMs: z.number().int().min(1).optional(),
        })
        .optional(),
    }),
  },
  NodeRemove: {
    summary: 'Remove a node from a zone: drain, etcd member, node object, machine',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'watch'],
    approval: true,
    onFailure: 'keep',
    alsoDoneBy: ['NodeReplace'],
    shortInput: z.strictObject({
      zone: short.zone,
      node: short.node,
      force: short.force,
      last: short.flag('Allow removing the last machine of its role.'),
      drainDeadline: short.drainDeadline,
    }),

    input: removalInput.extend({
      last: z.boolean().default(false),
      /** Keeps the node if it holds data, its pods find no other place, or its pool is at the minimum. Asks no question. */
      scaleDown: z.literal(true).optional(),
    }),
  },
  NodeReplace: {
    summary: 'Replace a node: join a new machine, move the workload to it, then remove the old one',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'watch'],
    approval: true,
    onFailure: 'roll-back',
    shortInput: z.strictObject({
      zone: short.zone,
      node: short.node,
      pool: short.wholeNumber(
        0,
        short.MAX_COUNT,
        "The index of the worker node pool, from 0 (default: the old node's).",
      ),
      poolName,
      force: short.force,
      drainDeadline: short.drainDeadline,
    }),

    input: removalInput.extend({
      /** The name of the replacement machine. Default: an unused machine name of the same role. */
      joining: z.string().min(1).optional(),
      pool,
      provenSettings,
      /** Other failed directors to replace too, because etcd has no quorum without them. */
      together: z
        .array(
          z.strictObject({ machine: removalInput.shape.machine, instanceId: removalInput.shape.instanceId }),
        )
        .max(4)
        .optional(),
      /** With `repair`: start the machine again instead. */
      restart: z.literal(true).optional(),
      /** Set by the zone watch. */
      repair: automaticRepairSchema.optional(),
      /** The machine is down, so the operation that holds the zone lock is preempted. */
      urgent: z.boolean().optional(),
    }),
  },
  LabelNode: {
    summary: 'Add or remove node labels; group labels decide which services can run on the node',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    alsoDoneBy: ['UpdateZone'],
    shortInput: z.strictObject({
      zone: short.zone,
      node: short.node,
      labels: z
        .record(z.string(), z.string().nullable())
        .describe('The labels to set. `null` removes a label.'),
    }),

    input: zoneOperationInput.extend({ machine: z.string().min(1), labels: labelChangesSchema }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface NodeJoinResult {
  readonly zone: string;
  readonly machine: string;
  readonly instanceId: string;
  readonly privateIp: string;
  /** Every node that joined. Set only for `scaleUp` and `interrupted`, where the other fields describe the first node. */
  readonly machines?: readonly string[];
  /** Why some of the planned nodes did not join. */
  readonly shortfall?: string;
  /** With `shortfall`: the instance ids in `interrupted` that got no replacement. */
  readonly notReplaced?: readonly string[] | undefined;
  /** The response of the test pod on the new node. Only workers have one. */
  readonly answered?: { readonly pod: string; readonly node: string; readonly address: string };
}

export interface NodeRemoveResult {
  readonly zone: string;
  readonly machine: string;
  /** Empty if the machine had no known instance. */
  readonly instanceId: string;
  /** Number of resources deleted. */
  readonly removed: number;
  /** Number of pods evicted. */
  readonly evicted: number;
  /** Which services have not recovered their instance count, and why. Absent if all have. */
  readonly notBack?: string;
}

export interface NodeReplaceResult {
  readonly zone: string;
  readonly joined: NodeJoinResult;
  readonly removed: NodeRemoveResult;
  /** The machine was only started again, so `joined` and `removed` name the same instance. */
  readonly restarted?: true;
}

export interface LabelNodeResult {
  readonly zone: string;
  readonly machine: string;
  readonly labels: Readonly<Record<string, string | null>>;
}

export interface NodeResults {
  readonly NodeJoin: NodeJoinResult;
  readonly NodeRemove: NodeRemoveResult;
  readonly NodeReplace: NodeReplaceResult;
  readonly LabelNode: LabelNodeResult;
}
