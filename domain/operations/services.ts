import { z } from 'zod';
import type { UnservedIngress } from '../applications/unserved.ts';
import { serviceName } from '../services/spec/attributes.ts';
import { rollOptionsSchema } from '../services/spec/roll-options.ts';
import { serviceSchema } from '../services/spec/service.ts';
import { zoneOperationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import type { CheckResult } from '../services/health/check-results.ts';

/** How long a failed rolling update waits for the user's answer. It is short, as old and new instances both run. */
const QUESTION_MS = 15 * 60_000;

const onServices = zoneOperationInput.extend({
  questionDeadlineMs: z.number().int().positive().default(QUESTION_MS),
  options: rollOptionsSchema.prefault({}),
  /** The applications that the plan releases. The operation locks them, and can release no other. */
  applications: z.array(serviceName).min(1).optional(),
});

export const servicesOperations = {
  ApplyServices: {
    summary: 'Apply services.yml, or the manifests of an application, to a zone',
    conflicts: 'services',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    includes: ['RollingServiceUpdate'],
    alsoDoneBy: ['RollingServiceUpdate'],
    shortInput: z.strictObject({
      zone: short.text('The name of the zone (default: the only active zone).').optional(),
      ...short.servicesDocument,
      application: short
        .text(
          'The name of the application for Kubernetes manifests (default: the application that already has their Deployments).',
        )
        .optional(),
      ...short.chartSettings,
      only: z.array(z.string().min(1)).min(1).optional().describe('Change only these services.'),
      prune: short.flag('Also remove services that are not in the services file.'),
      remove: short.text('Stop and remove this service, instead of applying a services file.').optional(),
      all: short.flag('With `remove`: also remove the other services of its application.'),
      ...short.rolloutSettings,
      queue: short.flag('If another operation is changing these services, start after it ends.'),
    }),

    input: onServices.extend({
      /**
       * The hash under which the service specifications are stored in the zone store. They can be too large for the
       * workflow's input.
       */
      services: z
        .string()
        .regex(/^[0-9a-f]{64}$/, 'the SHA-256 of the service definitions uploaded to the zone store'),
      /** Stops services that the file does not name. */
      prune: z.boolean().default(false),
      /** The services to apply. Default: all. */
      only: z.array(serviceName).min(1).optional(),
      /**
       * The services that the plan changes. The operation locks and can change only these. Default: it locks the zone.
       */
      changes: z.array(serviceName).min(1).optional(),
      /** Set if the apply is queued behind another operation. The approval then covers this input, and the plan may delete only `deletions`. */
      queued: z.strictObject({ deletions: z.array(z.string()) }).optional(),
      /** By service, how many pods its Deployment has in the zone that is being replaced. The new Deployment starts with no fewer. */
      inheritedCounts: z.record(serviceName, z.int().min(0)).optional(),
    }),
  },
  RollingServiceUpdate: {
    summary: 'Roll a service: start and register new instances, then deregister, drain and stop the old ones',
    conflicts: 'services',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    shortInput: z.strictObject({
      zone: short.zone,
      service: short.text('The name of the service.'),
      image: z
        .union([z.string().min(1), z.array(z.string().min(1)).min(1)])
        .optional()
        .describe('The new container image. With several containers, a list of `<container>=<image>`.'),
      ...short.servicesDocument,
      restart: short.flag('Replace the instances with new ones of the same version.'),
      instances: z
        .union([z.number().int('a whole number such as 8, or "all"').min(0), z.literal('all')], {
          error: 'a whole number such as 8, or "all"',
        })
        .optional()
        .describe('Scale to this number of instances, or `"all"` for one on each eligible worker node.'),
      rollback: short.flag('Roll back to an earlier revision.'),
      to: short.wholeNumber(
        1,
        short.MAX_COUNT,
        'With `rollback`: the revision number (default: the previous revision).',
      ),
      withChecks: short.flag(
        'With `rollback`: run the canary, the soak, the metric gate and the error and route guards, as for a release.',
      ),
      ...short.rolloutSettings,
      queue: short.flag('If the service is already rolling, start after that roll ends.'),
      supersede: short.flag('If the service is already rolling, undo that roll and then start.'),
    }),

    input: onServices.extend({
      service: serviceName,
      spec: serviceSchema,
      /** Replace the instances even if they already have the right version. */
      restart: z.boolean().default(false),
      /**
       * True if this update is queued behind another one. Its plan cannot be known yet, so the approval covers the
       * specification instead.
       */
      queued: z.boolean().optional(),
      /**
       * For a queued update: the specification to use instead if the roll before it commits. `base` is the SHA-256 of
       * that roll's specification.
       */
      ifCommitted: z.strictObject({ base: z.string(), spec: serviceSchema }).optional(),
      /** For the rollback of a Deployment: the other services of its application that go back with it. */
      together: z.record(serviceName, serviceSchema).optional(),
      /** Go before the routine operations that wait for the zone lock. Set for a rollback. */
      urgent: z.boolean().optional(),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface ApplyServicesResult {
  readonly zone: string;
  /** The new instances of each rolled service, e.g. `web@4…6`. */
  readonly rolled: readonly string[];
  readonly stopped: readonly string[];
  readonly adjusted: readonly string[];
  readonly unchanged: readonly string[];
  readonly removed: readonly string[];
  /** Running services that the file does not name and that were not removed. */
  readonly left: readonly string[];
  /** The result of each check that the plan lists, up to 100. Absent if there are none. */
  readonly checks?: readonly CheckResult[];
  /** How many further results there were. */
  readonly omittedChecks?: number;
  /** The Ingresses with hosts that do not answer: up to 10, each with up to 5 hosts and 3 reasons. Absent if there are none. */
  readonly unserved?: readonly UnservedIngress[];
  /** A sentence for each object that an undo before a retry has taken another writer's change from. Absent if there are none. */
  readonly warnings?: readonly string[];
}

export interface RollResult {
  readonly service: string;
  readonly version: string;
  /** The range of instances that now run, such as `web@6…10`. */
  readonly instances: string;
  readonly stopped: string;
  /** Routers whose connections were still open at the drain timeout. Usually empty. */
  readonly cut: readonly string[];
  /** The result of each check that the plan lists. */
  readonly checks?: readonly CheckResult[];
  /** The Ingresses with hosts that do not answer: up to 10, each with up to 5 hosts and 3 reasons. Absent if there are none. */
  readonly unserved?: readonly UnservedIngress[];
  /** A sentence for each object that a rollback could not put back. Absent if there are none. */
  readonly warnings?: readonly string[];
}

export interface ServicesResults {
  readonly ApplyServices: ApplyServicesResult;
  readonly RollingServiceUpdate: RollResult;
}
