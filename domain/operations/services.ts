import { z } from 'zod';
import { serviceName } from '../services/spec/attributes.ts';
import { rollOptionsSchema } from '../services/plan/roll.ts';
import { serviceSchema } from '../services/spec/service.ts';
import { onZone, type OperationRow } from './row.ts';

/** A question about a failed roll, unlike one about a zone, cannot wait for a day: two generations run. */
const QUESTION_MS = 15 * 60_000;

const onServices = onZone.extend({
  questionDeadlineMs: z.number().int().positive().default(QUESTION_MS),
  options: rollOptionsSchema.prefault({}),
});

export const servicesOperations = {
  ApplyServices: {
    summary: 'Bring the services of a zone to what services.yml says, one after the other',
    conflicts: 'services',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onServices.extend({
      /** What `sendServices` has put into the zone store: it grows with the zone, which no payload does. */
      services: z.string().regex(/^[0-9a-f]{64}$/, 'the SHA-256 of services in the zone store'),
      /** Stops services that the file does not name. */
      prune: z.boolean().default(false),
      /** Names of the services that it is about; all without it. */
      only: z.array(serviceName).min(1).optional(),
      /** Services that its plan changes: it holds these alone, and may change no others. Without it, it holds the zone. */
      changes: z.array(serviceName).min(1).optional(),
    }),
  },
  RollingServiceUpdate: {
    summary: 'Bring a service to a specification: start, announce, withdraw, drain, stop instances',
    conflicts: 'services',
    again: 'refused',
    startedBy: ['person'],
    approval: true,
    onFailure: 'roll-back',
    input: onServices.extend({
      service: serviceName,
      spec: serviceSchema,
      /** New instances also where the ones that run are of the right version. */
      restart: z.boolean().default(false),
      /** It stands in line behind another roll. What that one leaves is not known, so it is the specification that is approved. */
      queued: z.boolean().optional(),
    }),
  },
} as const satisfies Record<string, OperationRow>;
