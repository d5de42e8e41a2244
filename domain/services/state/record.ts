import { z } from 'zod';
import { definitionSchema } from '../../discovery/values.ts';
import { placementSchema } from '../../resources/service-placement.ts';
import { credential, type Credential } from '../spec/credentials.ts';
import { allSecrets } from '../spec/oauth2.ts';
import { isSame } from '../../same.ts';
import { secret, type Secret } from '../spec/secrets.ts';
import { serviceSchema } from '../spec/service.ts';
import type { ServiceDefinition } from '../kubernetes/shape.ts';
import { storedFormat } from '../../store/formats.ts';

/** Instances of one version that were started together: numbers `first` to `first + count - 1`. */
export const generationSchema = z.object({
  generation: z.number().int().min(1),
  version: z.string(),
  first: z.number().int().min(1),
  count: z.number().int().min(0),
});
export type Generation = z.output<typeof generationSchema>;

/** What a record keeps of generations that were looked up: nothing of what holds for a moment only. */
export const generationsOf = (found: readonly Generation[]): Generation[] =>
  found.map(({ generation, version, first, count }) => ({ generation, version, first, count }));

/** What runs of a service and how it is reached, by the record or as it was found. */
export interface Running {
  readonly generations: readonly Generation[];
  readonly definition?: ServiceDefinition | undefined;
  /** What the zone's border knows of `services.yml` beyond what all do; absent where it was not asked. */
  readonly known?: readonly string[] | undefined;
}

const recordedSchema = z.object({
  /** As it was applied last. */
  spec: serviceSchema,
  version: z.string(),
  definition: definitionSchema,
  /** Absent where an earlier version left it to chance. */
  placement: placementSchema.optional(),
  /** What runs, the oldest first; two while a roll is on its way or was left half-way. */
  generations: z.array(generationSchema),
  /** Those of the older ones, where they had any: an instance may have to move, or come back. */
  formerCredentials: z.array(z.array(credential)).optional(),
  formerSecrets: z.array(secret).optional(),
  operation: z.string(),
  at: z.iso.datetime(),
});
export type RecordedService = z.output<typeof recordedSchema>;

/** Credentials of all that may run of a service, those that it was specified with last first. */
export const credentialsOf = ({
  spec,
  formerCredentials = [],
}: Pick<RecordedService, 'spec' | 'formerCredentials'>): Credential[][] =>
  [spec.service_credentials, ...formerCredentials].filter(
    (one, at, all) => one.length > 0 && all.findIndex((other) => isSame(one, other)) === at,
  );

/** The same of their secrets, each value once. */
export const secretsOf = ({
  spec,
  formerSecrets = [],
}: Pick<RecordedService, 'spec' | 'formerSecrets'>): Secret[] =>
  [...allSecrets(spec), ...formerSecrets].filter(
    ({ name, version }, at, all) =>
      all.findIndex((other) => other.name === name && other.version === version) === at,
  );

/** `zones/<zone>/services.json`, written only by operations on the services of the zone. */
export const servicesRecordSchema = z.object({
  format: z.literal(1),
  zone: z.string(),
  /** Of the zone's manifest: a zone that is made anew under its old name has no services. */
  zoneCreatedAt: z.string(),
  updatedAt: z.iso.datetime(),
  services: z.record(z.string(), recordedSchema),
});
storedFormat(servicesRecordSchema, { userInput: [serviceSchema, credential, secret] });
export type ServicesRecord = z.output<typeof servicesRecordSchema>;

export const servicesRecordKey = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/services.json`;

export const emptyRecord = (zone: string, zoneCreatedAt: string, at: string): ServicesRecord => ({
  format: 1,
  zone,
  zoneCreatedAt,
  updatedAt: at,
  services: {},
});
