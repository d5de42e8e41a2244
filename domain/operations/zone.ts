import { z } from 'zod';
import { DAY, MINUTE } from '../durations.ts';
import { zoneFactsSchema } from '../zone/layout/facts.ts';
import { settingsRequestSchema } from '../zone/spec/settings-request.ts';
import { existingZoneSpecSchema, zoneSpecSchema } from '../zone/spec/spec.ts';
import { drainDeadlineMs } from './node.ts';
import {
  timeLimitMsSchema,
  zoneOperationInput,
  operationInput,
  type OperationDefinition,
} from './definition.ts';
import type { Kind } from '../resources/index.ts';
import * as short from './short-inputs.ts';

/** DNS names that point at the promoted zone in addition to the wildcard. */
const followingNames = z.array(z.string().min(1)).max(100).default([]);

export const zoneOperations = {
  CreateZone: {
    summary: 'Create a zone: network, IAM roles, certificate authorities, machines, DNS, health checks',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    shortInput: z.strictObject(short.zoneDocument),

    input: operationInput.extend({
      zone: z.string().min(1),
      spec: zoneSpecSchema,
      facts: zoneFactsSchema,
      /** Set by a parent operation that applies the zone file's `backups` itself, once it has filled the zone. */
      deferBackups: z.literal(true).optional(),
      /** Lets a temporary instance connect to the zone proxy before the zone is built. */
      probeZoneProxy: z.literal(true).optional(),
    }),
  },
  DestroyZone: {
    summary:
      'Destroy a zone by deleting its resources in reverse order of creation, and verify that nothing is left',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    shortInput: z.strictObject({ zone: short.zone }),

    input: zoneOperationInput,
  },
  UpdateZone: {
    summary: 'Update a zone to match its file: change settings and ports; join, replace and remove machines',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    includes: ['NodeJoin', 'NodeRemove', 'NodeReplace'],
    shortInput: z.strictObject({
      ...short.zoneDocument,
      image: short.flag("Also move the machines to the image that the zone's recipe currently builds."),
      zoneProxy: short.flag("Also connect the borders to the context's zone proxy."),
      reapply: z
        .array(z.string().min(1))
        .min(1)
        .optional()
        .describe('Apply these entries of `resources` even if they seem unchanged.'),
      securityUpdates: short.flag(
        "Like `image`, but bake it again with the distribution's security updates.",
      ),
      window: short
        .text('Make changes only in this weekly window, e.g. `Sat,Sun 02:00-06:00 Europe/Berlin`.')
        .optional(),
      healthTimeout: short.duration(
        'Stop if workloads are not healthy this long after a wave of worker nodes (default: `10m`). Above `5m`, also how long the only director may take to start.',
      ),
    }),

    input: zoneOperationInput.extend({
      spec: existingZoneSpecSchema,
      imageId: z.string().min(1),
      ...settingsRequestSchema.shape,
      /** The weekly maintenance window. Default: any time. */
      window: z.string().min(1).max(200).optional(),
      /** How long workloads get to be healthy again after a wave. Default: 10 minutes. */
      healthTimeoutMs: z.number().int().min(1_000).optional(),
      drainDeadlineMs,
    }),
  },
  UpgradeZone: {
    summary:
      'Replace a zone: create a new one, apply the services, promote it, let it soak, then destroy the old one',
    // Each child operation locks its own zone. Between them, other operations can run as usual.
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    includes: ['CreateZone', 'ApplyServices', 'RestoreObjects', 'PromoteZone', 'DestroyZone'],
    shortInput: z.strictObject({
      zone: short.text('The name of the zone to replace.'),
      ...short.zoneDocument,
      image: short
        .text('The AMI id of the new zone. Without a zone file, the new zone is a copy of the old one.')
        .optional(),
      soak: short.duration(
        'How long the new zone serves traffic before the old one can be destroyed (default: `10m`).',
      ),
      loseVolumes: short.flag(
        'Proceed even if the old zone has persistent volumes that are not declared recreatable.',
      ),
      carryObjects: short.flag("Copy the old zone's Kubernetes objects to the new zone, through a backup."),
    }),

    input: zoneOperationInput.extend({
      /** The specification of the new zone. */
      spec: zoneSpecSchema,
      facts: zoneFactsSchema,
      names: followingNames,
      soakMs: z
        .number()
        .int()
        .min(0)
        .max(30 * DAY)
        .default(10 * MINUTE),
      /**
       * Proceed even if the old zone has volumes that are not declared recreatable, or its volumes cannot be listed.
       */
      loseVolumes: z.boolean().default(false),
      /** Restore the old zone's Kubernetes objects into the new zone before traffic moves. */
      carryObjects: z.boolean().optional(),
      /** Lets a temporary instance connect to the zone proxy before the zone is built. */
      probeZoneProxy: z.literal(true).optional(),
    }),
  },
  WipeZone: {
    summary:
      'Remove every resource that is tagged with a zone whose zone manifest (resource inventory) is lost',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    includes: ['DestroyZone'],
    alsoDoneBy: ['DestroyZone'],
    shortInput: z.strictObject({ zone: short.zone }),

    input: zoneOperationInput,
  },
  AdoptZone: {
    summary:
      'Take over a zone after its Temporal state was lost, and block all earlier operations from changing it',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'keep',
    shortInput: z.strictObject({
      zone: short.zone,
      remove: short.flag("Also delete resources that have the zone's tags but are not in a zone manifest."),
    }),

    input: zoneOperationInput.extend({
      /** Also remove resources that are tagged with the zone but are not in its manifest. */
      remove: z.boolean().default(false),
    }),
  },
  MigrateZone: {
    summary:
      'Give a zone borders of this release, and update its certificate authorities, schedules and security groups',
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    includes: ['NodeReplace'],
    shortInput: z.strictObject({
      zone: short.zone,
      image: short
        .text('An AMI id, a recipe folder or `builtin:zone` (the default, if the zone uses it).')
        .optional(),
      directorsDown: short.flag('Migrate without waiting for the directors.'),
    }),

    input: zoneOperationInput.extend({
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
    summary:
      "Compare a zone's actual resources with those recorded in its zone manifest, without changing anything",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person', 'schedule', 'watch'],
    approval: false,
    onFailure: 'keep',
    shortInput: z.strictObject({ zone: short.zone }),

    input: zoneOperationInput.extend({ limitMs: timeLimitMsSchema.optional() }),
  },
  PromoteZone: {
    summary: "Point the environment's DNS records at a zone, and wait for cached answers to expire",
    conflicts: 'zone',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back', // It takes traffic away from whichever zones have it.
    everyZone: true,
    shortInput: z.strictObject({
      zone: short.zone,
      share: short.wholeNumber(0, 100, 'The percentage of DNS traffic to send to this zone (default: 100).'),
      withdraw: short.flag('Delete the DNS records instead.'),
    }),

    input: zoneOperationInput.extend({
      names: followingNames,
      /** Change the records only if they still point at this zone. */
      onlyFrom: z.string().min(1).optional(),
      /** The percentage of DNS traffic to send to the zone. The rest keeps its current target. Default: 100. */
      share: z.number().int().min(0).max(100).optional(),
      /** Remove the records instead, so that the zone can be destroyed. */
      withdraw: z.boolean().default(false),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface ResourceDrift {
  /** `missing`: in the manifest but not in AWS. `stray`: has the zone's tags but is not in the manifest. */
  readonly change: 'missing' | 'changed' | 'stray';
  readonly kind: Kind;
  readonly step?: string | undefined;
  /** Absent if the creation of the resource never finished. */
  readonly id?: string | undefined;
  /** How the resource differs from the manifest, one sentence per difference. */
  readonly how: readonly string[];
}

export interface Drift {
  readonly zone: string;
  /** Number of resources that were compared with AWS. */
  readonly compared: number;
  /** Number of resources that differ. `differences` may list only the first ones. */
  readonly differing: number;
  readonly differences: readonly ResourceDrift[];
  /** The missing schedules and watch and, without NAT, the ports that are open to the internet. Absent if there are none. */
  readonly warnings?: readonly string[];
}

export interface CreateZoneResult {
  readonly zone: string;
  readonly domain: string;
  readonly manifestKey: string;
  /** Elastic IPs of the borders. */
  readonly borders: readonly string[];
  /** The response of the test pod in the final health check. */
  readonly answered: { readonly pod: string; readonly node: string; readonly address: string };
}

export interface DestroyZoneResult {
  readonly zone: string;
  readonly removed: number;
  /** Resources that the cluster created and did not delete. They remain in the AWS account. */
  readonly left?: string;
}

export interface UpdateZoneResult {
  readonly zone: string;
  readonly joined: readonly string[];
  readonly removed: readonly string[];
}

export interface UpgradeZoneResult {
  readonly zone: string;
  /** The new zone. */
  readonly to: string;
  /** The environment's DNS names that now point at the new zone. */
  readonly names: readonly string[];
  /** False if the user chose to keep the old zone. */
  readonly destroyed: boolean;
}

export interface WipeZoneResult {
  readonly zone: string;
  readonly removed: number;
}

export interface AdoptZoneResult {
  readonly zone: string;
  /** The new epoch of the zone's fence. Leases of earlier epochs are invalid. */
  readonly epoch: number;
  readonly watched: boolean;
  /** Ids of the recreated schedules. */
  readonly schedules: readonly string[];
  readonly removed: number;
  /** Ids of resources that could not be deleted. */
  readonly left: readonly string[];
}

export interface MigrateZoneResult {
  readonly zone: string;
  /** Step ids of the certificate authorities that were created, such as `pki/ssh-hosts`. */
  readonly authorities: readonly string[];
  readonly schedules: readonly string[];
  /** Borders that have a new machine. */
  readonly borders: readonly string[];
}

export interface PromoteZoneResult {
  readonly zone: string;
  /** The zones that the DNS records pointed at before and point at now. Absent if that is not a zone. */
  readonly from?: string;
  readonly to?: string;
  /** Percentage of DNS traffic sent to the zone (default: all). */
  readonly share?: number;
}

export interface ZoneResults {
  readonly CreateZone: CreateZoneResult;
  readonly DestroyZone: DestroyZoneResult;
  readonly UpdateZone: UpdateZoneResult;
  readonly UpgradeZone: UpgradeZoneResult;
  readonly WipeZone: WipeZoneResult;
  readonly AdoptZone: AdoptZoneResult;
  readonly MigrateZone: MigrateZoneResult;
  readonly CheckDrift: Drift;
  readonly PromoteZone: PromoteZoneResult;
}
