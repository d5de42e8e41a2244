import { z } from 'zod';
import { definitionSchema } from '../../discovery/values.ts';
import { placementSchema } from '../../resources/service-placement.ts';
import { credentialSchema, type Credential } from '../spec/credentials.ts';
import { serviceAndOAuth2Secrets } from '../spec/oauth2.ts';
import { isEqualJson } from '../../hash.ts';
import { serviceSecretSchema, type Secret } from '../spec/secrets.ts';
import { serviceSchema } from '../spec/service.ts';
import type { ServiceDefinition } from '../kubernetes/shape.ts';
import { declareStoredFormat } from '../../store/formats.ts';

/** Instances of one version that were started together: numbers `first` to `first + count - 1`. */
const generationSchema = z.object({
  generation: z.number().int().min(1),
  version: z.string(),
  first: z.number().int().min(1),
  count: z.number().int().min(0),
});
export type Generation = z.output<typeof generationSchema>;

/** Reduces observed generations to the fields that are recorded, without their current status. */
export const generationsOf = (found: readonly Generation[]): Generation[] =>
  found.map(({ generation, version, first, count }) => ({ generation, version, first, count }));

/** A service's generations and definition, as recorded or as observed. */
export interface RunningService {
  readonly generations: readonly Generation[];
  readonly definition?: ServiceDefinition | undefined;
  /** Set if a scale-down or a roll has deregistered instances, and has neither stopped them nor been undone. */
  readonly hasDeregisteredInstances?: true | undefined;
}

/** Reduces the description of a service to what a plan depends on. */
export const runningServiceOf = ({
  generations,
  definition,
  hasDeregisteredInstances,
}: RunningService): RunningService => ({
  generations: generationsOf(generations),
  definition,
  ...(hasDeregisteredInstances && { hasDeregisteredInstances }),
});

const serviceVersionSchema = z.object({ spec: serviceSchema, version: z.string() });
export type ServiceVersion = z.output<typeof serviceVersionSchema>;

const recordedSchema = z.object({
  /** The specification that was applied last, even by a roll that failed. */
  spec: serviceSchema,
  version: z.string(),
  /** Present from the start of a roll until its commit or undo: the version before it, or null for a new service. */
  committed: serviceVersionSchema.nullable().optional(),
  definition: definitionSchema,
  /** The nodes that the service is assigned to. Absent if the Kubernetes scheduler chooses them, as for a Deployment. */
  placement: placementSchema.optional(),
  /** The running generations, oldest first. There are two during a roll, or after an incomplete one. */
  generations: z.array(generationSchema),
  /** The credentials of older generations, whose instances may still be rescheduled or rolled back to. */
  formerCredentials: z.array(z.array(credentialSchema)).optional(),
  formerSecrets: z.array(serviceSecretSchema).optional(),
  /** The Kubernetes manifests of the last committed version, which a backup must hold until the roll has ended. */
  formerBundle: z.string().optional(),
  operation: z.string(),
  at: z.iso.datetime(),
});
export type RecordedService = z.output<typeof recordedSchema>;

/** Returns the record itself if it matches what runs, and `null` if the service is gone. */
export function correctedRecord(
  recorded: RecordedService,
  found: Pick<RunningService, 'generations'> & Partial<Pick<RecordedService, 'definition'>>,
): RecordedService | null {
  const { definition } = found;
  const generations = generationsOf(found.generations);
  if (isEqualJson(generations, recorded.generations) && isEqualJson(definition, recorded.definition))
    return recorded;
  // Applying an application again brings back whatever was deleted.
  if (generations.length === 0) return recorded.spec.from?.application ? recorded : null;
  return { ...recorded, definition: definition ?? recorded.definition, generations };
}

/** The distinct credentials of all generations that may run, starting with the latest specification's. */
export const credentialsOf = ({
  spec,
  formerCredentials = [],
}: Pick<RecordedService, 'spec' | 'formerCredentials'>): Credential[][] =>
  [spec.service_credentials, ...formerCredentials].filter(
    (one, at, all) => one.length > 0 && all.findIndex((other) => isEqualJson(one, other)) === at,
  );

/** The distinct secret versions of all generations that may run. */
export const secretsOf = ({
  spec,
  formerSecrets = [],
}: Pick<RecordedService, 'spec' | 'formerSecrets'>): Secret[] =>
  [...serviceAndOAuth2Secrets(spec), ...formerSecrets].filter(
    ({ name, version }, at, all) =>
      all.findIndex((other) => other.name === name && other.version === version) === at,
  );

/** `zones/<zone>/services.json`, written only by operations on the services of the zone. */
export const servicesRecordSchema = z.object({
  format: z.literal(1),
  zone: z.string(),
  /** The creation time in the zone manifest. A new zone with the same name starts without services. */
  zoneCreatedAt: z.string(),
  updatedAt: z.iso.datetime(),
  services: z.record(z.string(), recordedSchema),
  /** By service, the instance ids of the nodes that drains chose for it and that are not assigned yet, latest first. */
  successors: z.record(z.string(), z.array(z.string())).optional(),
});
declareStoredFormat(servicesRecordSchema, {
  userInput: [serviceSchema, credentialSchema, serviceSecretSchema],
});
export type ServicesRecord = z.output<typeof servicesRecordSchema>;

export const servicesRecordKey = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/services.json`;

export const emptyServicesRecord = (zone: string, zoneCreatedAt: string, at: string): ServicesRecord => ({
  format: 1,
  zone,
  zoneCreatedAt,
  updatedAt: at,
  services: {},
});
