import { z } from 'zod';
import { ZonewrightError } from '../../errors.ts';
import { GENESIS_DIRECTOR } from '../../hosts.ts';
import { rotatedAtSchema, rotationSchema, type Rotation } from '../../pki/rotation.ts';
import { storedKeyOf } from '../../pki/rotation-names.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { kinds, KINDS_HANDLED_ON_BORDER, type Kind } from '../../resources/index.ts';
import { ownerSchema } from '../../resources/resource.ts';
import { declareStoredFormat } from '../../store/formats.ts';
import { pendingResourcesSchema } from '../kubernetes/resource-changes.ts';
import { zoneFactsSchema, type ZoneFacts } from '../layout/facts.ts';
import { existingZoneSpecSchema, type ZoneSpec } from '../spec/spec.ts';
import { roleOfMachine } from '../layout/machine-names.ts';
import {
  directorOnEarlierMinor,
  kubernetesUpgradeSchema,
  type MachineKubernetesVersion,
} from './kubernetes-versions.ts';
import { uncheckedWaveSchema } from './unchecked-wave.ts';

/**
 * One resource of a zone and its owner, with enough detail to describe and delete it without the plan. The entry is
 * written before the resource is created, so the resource can be found even if the operation is terminated.
 */
const entrySchema = z.object({
  step: z.string().min(1),
  kind: z.enum(kinds),
  owner: ownerSchema,
  /** The resource's settings as passed to its create activity, with references to other steps' outputs resolved. */
  plan: z.unknown(),
  /** The resource's previous settings, kept during an in-place update because they might still be partly in effect. */
  former: z.array(z.unknown()).optional(),
  /** The resource's id and other outputs. Absent until the resource is known to exist. */
  ref: z.looseObject({ id: z.string() }).optional(),
  /** For an instance whose repair has joined another machine but not yet removed this one: the id of the new instance. */
  replacedBy: z.string().optional(),
});
export type ManifestEntry = z.output<typeof entrySchema>;

/** Returns the id and outputs of each created resource, keyed by step id. Unfinished resources are left out. */
export const resourceRefsByStep = (parts: readonly ManifestEntry[]): Map<string, ResourceRef> =>
  new Map(parts.flatMap(({ step, ref }) => (ref === undefined ? [] : [[step, ref] as const])));

export type ResourceRef = NonNullable<ManifestEntry['ref']>;

export const ZONE_STATES = ['creating', 'active', 'destroying', 'destroyed'] as const;
export type ZoneState = (typeof ZONE_STATES)[number];

/**
 * The zone manifest, `zones/<zone>/manifest.json`, which lists all resources of a zone. Only the operation that holds
 * the zone lock writes it. New fields can be added, but existing ones must keep their meaning.
 */
export const zoneManifestSchema = z.object({
  format: z.literal(1),
  zone: z.string().min(1),
  environment: z.string().min(1),
  domain: z.string().min(1),
  accountId: z.string(),
  region: z.string(),
  imageId: z.string(),
  spec: existingZoneSpecSchema,
  /** The planning inputs that do not come from the zone file. Absent in zones that an early version created. */
  facts: zoneFactsSchema.optional(),
  /** Unused. Some stored zone manifests have it. */
  bootstrapped: z.literal(true).optional(),
  /** Progress of turning on `kubernetes.encryptSecrets`. Absent if the zone was created with it, or lacks it. */
  secretsEncryption: z.enum(['started', 'finished']).optional(),
  /** Earlier settings of the zone, each with the instances that still run with them. Absent if there are none. */
  formerSettings: z
    .array(
      z.object({
        spec: existingZoneSpecSchema,
        temporal: zoneFactsSchema.shape.temporal,
        instances: z.array(z.string()),
      }),
    )
    .optional(),
  /**
   * The slots that are empty, or whose machine has not passed its health check, by machine name. `previous` is the last
   * instance that has worked there, and stays in `formerSettings`. Absent if there are none.
   */
  unprovenSlots: z.record(z.string(), z.object({ previous: entrySchema.optional() })).optional(),
  /** Earlier images that directors and worker nodes may keep, because only the borders needed the current one. */
  keptImages: z.array(z.string()).optional(),
  /** Present from the first change that an update of the settings makes until the last. */
  settingsUpdate: z
    .object({
      resources: pendingResourcesSchema.optional(),
      /** Set if the tags for in-cluster controllers have to be added or removed. */
      controllerTags: z.literal(true).optional(),
    })
    .optional(),
  uncheckedWave: uncheckedWaveSchema.optional(),
  /** The key rotation that is under way. */
  rotation: rotationSchema.optional(),
  /** When each stored key was last rotated. A restore updates what an older backup holds of these keys. */
  rotatedAt: rotatedAtSchema.optional(),
  /** When etcd was last restored from a backup. Absent if it has not been since 0.7.0. */
  restoredAt: z.iso.datetime().optional(),
  /** The last change of `kubernetes.version`. Absent if there has been none. */
  kubernetesUpgrade: kubernetesUpgradeSchema.optional(),
  /** Hash of the plan that was approved. */
  plan: z.string(),
  state: z.enum(ZONE_STATES),
  /** The operation and run that last wrote the manifest. */
  operation: z.string().optional(),
  run: z.string().optional(),
  /** If `operation` is a scale-up under another operation's lease: that other operation, which goes on writing too. */
  sharedWith: z.string().optional(),
  /** If `operation` is a repair: the writers before it. It may have passed them, and they then go on writing too. */
  passed: z.array(z.string()).optional(),
  /** A director that a repair has removed to make room for its replacement. It is to be joined again. */
  vacantDirector: z.string().optional(),
  createdAt: z.iso.datetime(),
  updatedAt: z.iso.datetime(),
  /** The zone's resources, including unfinished ones, in the order in which their creation started. */
  made: z.array(entrySchema),
  /** The dependencies of each step. Resources are deleted in reverse dependency order. */
  needs: z.record(z.string(), z.array(z.string())),
  /** Ids of the steps whose resources are shared with other zones, and so are not deleted with this zone. */
  shared: z.array(z.string()),
});
declareStoredFormat(zoneManifestSchema, { userInput: [existingZoneSpecSchema] });
export type ZoneManifest = z.output<typeof zoneManifestSchema>;

export const isWriterOf = (manifest: ZoneManifest, operation: string): boolean =>
  operation === manifest.operation || [manifest.sharedWith, ...(manifest.passed ?? [])].includes(operation);

/** An operation's claim to write the zone manifest. */
export interface ManifestClaim extends Pick<ZoneManifest, 'state' | 'sharedWith' | 'vacantDirector'> {
  readonly operation: string;
  readonly at: string;
  /** Set by the repair of a machine: the operation that has the lease. */
  readonly repairsUnder?: string;
}

export function withWriter(manifest: ZoneManifest, claim: ManifestClaim): ZoneManifest {
  const { state, at, operation, sharedWith, repairsUnder } = claim;
  const isPassing = repairsUnder !== undefined && repairsUnder !== operation;
  // A repair can pass a repair that is passing, and each may be one of many attempts.
  const writers = [repairsUnder, manifest.operation, manifest.sharedWith, ...(manifest.passed ?? [])];
  const passed = [...new Set(writers.flatMap((one) => one ?? []))].slice(0, MAX_PASSED_WRITERS);
  const directors = machineNames(manifest).filter((name) => roleOfMachine(name) === 'director');
  const isVacant = repairsUnder !== undefined || directors.length < manifest.spec.director.count;
  return {
    ...withZoneState(manifest, state, at),
    operation,
    sharedWith,
    passed: isPassing ? passed : undefined,
    vacantDirector: claim.vacantDirector ?? (isVacant ? manifest.vacantDirector : undefined),
  };
}

const MAX_PASSED_WRITERS = 8;

export const manifestKey = (zone: string, storePrefix = ''): string =>
  `${storePrefix}zones/${zone}/manifest.json`;

interface PlannedZone extends Pick<
  ZoneManifest,
  'zone' | 'environment' | 'domain' | 'accountId' | 'region' | 'imageId'
> {
  readonly steps: readonly PlannedStep[];
  readonly hash: string;
}

/**
 * The manifest of a zone that has no resources yet.
 *
 * @param at the current time, ISO 8601
 */
export const newManifest = (
  plan: PlannedZone,
  spec: ZoneSpec,
  at: string,
  facts?: ZoneFacts,
): ZoneManifest => ({
  format: 1,
  zone: plan.zone,
  environment: plan.environment,
  domain: plan.domain,
  accountId: plan.accountId,
  region: plan.region,
  imageId: plan.imageId,
  spec,
  ...(facts === undefined ? {} : { facts }),
  plan: plan.hash,
  state: 'creating',
  createdAt: at,
  updatedAt: at,
  made: [],
  needs: Object.fromEntries(plan.steps.map((step) => [step.step, dependenciesOf(step)])),
  shared: plan.steps.filter((step) => step.shared).map(({ step }) => step),
});

/** Adds an entry, or replaces the entry of the same step in place. */
export function withManifestEntry(manifest: ZoneManifest, entry: ManifestEntry, at: string): ZoneManifest {
  const exists = manifest.made.some(({ step }) => step === entry.step);
  const made = exists
    ? manifest.made.map((each) => (each.step === entry.step ? entry : each))
    : [...manifest.made, entry];
  return { ...manifest, made, updatedAt: at };
}

/** Adds the dependencies of steps that were not in the zone's original plan, such as those of a later join. */
export const withStepDependencies = (manifest: ZoneManifest, needs: ZoneManifest['needs']): ZoneManifest => ({
  ...manifest,
  needs: { ...manifest.needs, ...needs },
});

/** Removes the entries of deleted resources. Unknown steps are ignored. */
export function withoutManifestEntries(
  manifest: ZoneManifest,
  steps: readonly string[],
  at: string,
): ZoneManifest {
  const gone = new Set(steps);
  const needs = Object.fromEntries(Object.entries(manifest.needs).filter(([step]) => !gone.has(step)));
  const rest = {
    ...manifest,
    made: manifest.made.filter(({ step }) => !gone.has(step)),
    needs,
    updatedAt: at,
  };
  if (rest.facts === undefined || !gone.has(`machines/${GENESIS_DIRECTOR.name}/instance`)) return rest;
  // Later plans must not give the address of a removed genesis host to machines or security groups.
  const { genesis: _removed, ...facts } = rest.facts;
  return { ...rest, facts };
}

/** The values that `zonewright migrate` writes to the zone manifest. */
export type MigrationResult = Pick<ZoneFacts, 'imageId' | 'temporal'>;

export const withMigrationResult = (
  manifest: ZoneManifest,
  { imageId, temporal }: MigrationResult,
): ZoneManifest => ({
  ...manifest,
  ...(manifest.facts && { facts: { ...manifest.facts, temporal } }),
  imageId,
});

/** The values that `pki rotate` writes to the zone manifest. */
export interface RotationProgress {
  /** Absent once the rotation is complete. */
  readonly rotation?: Rotation;
  /** The fingerprints of the keys that have become active, by step id. */
  readonly fingerprints: Readonly<Record<string, string>>;
  readonly at: string;
}

export function withRotationProgress(
  { rotation: earlier, ...manifest }: ZoneManifest,
  { rotation, fingerprints, at }: RotationProgress,
): ZoneManifest {
  const made = manifest.made.map((entry) => {
    const fingerprint = fingerprints[entry.step];
    return entry.ref && fingerprint ? { ...entry, ref: { ...entry.ref, fingerprint } } : entry;
  });
  const targets = rotation?.phase === 'trust' ? [] : ((rotation ?? earlier)?.targets ?? []);
  const changed = targets.filter(storedKeyOf).map((target) => [target, at] as const);
  return {
    ...manifest,
    made,
    ...(rotation && { rotation }),
    ...(changed.length > 0 && { rotatedAt: { ...manifest.rotatedAt, ...Object.fromEntries(changed) } }),
    updatedAt: at,
  };
}

/** The sorted names of the machines in a manifest, including unfinished ones. */
export const machineNames = ({ made }: Pick<ZoneManifest, 'made'>): string[] =>
  [...new Set(made.flatMap(({ step }) => /^machines\/([^/]+)\//.exec(step)?.[1] ?? []))].toSorted((a, b) =>
    a.localeCompare(b, 'en', { numeric: true }),
  );

/** A summary of a zone manifest for planning operations. It lists machine names instead of all resources. */
export type ZoneOverview = Pick<
  ZoneManifest,
  'zone' | 'environment' | 'domain' | 'state' | 'imageId' | 'spec' | 'facts' | 'operation' | 'createdAt'
> & {
  readonly machines: readonly string[];
  /** A director that an unfinished upgrade has left on the previous minor version of Kubernetes. */
  readonly earlierDirector?: MachineKubernetesVersion;
};

export function zoneOverview(manifest: ZoneManifest): ZoneOverview {
  const { zone, environment, domain, state, imageId, spec, facts, operation, createdAt } = manifest;
  const earlierDirector = directorOnEarlierMinor(manifest);
  return {
    zone,
    environment,
    domain,
    state,
    imageId,
    spec,
    createdAt,
    ...(facts === undefined ? {} : { facts }),
    ...(operation === undefined ? {} : { operation }),
    machines: machineNames(manifest),
    ...(earlierDirector && { earlierDirector }),
  };
}

/** Selects manifest entries by exact step id or by prefix. */
export interface ManifestEntrySelector {
  readonly steps?: readonly string[];
  readonly prefixes?: readonly string[];
}

export const selectManifestEntries = (
  { made }: Pick<ZoneManifest, 'made'>,
  { steps = [], prefixes = [] }: ManifestEntrySelector,
): ManifestEntry[] =>
  made.filter(({ step }) => steps.includes(step) || prefixes.some((prefix) => step.startsWith(prefix)));

/** @throws {ZonewrightError} `Conflict` if the zone is not active */
export function assertZoneActive({
  zone,
  state,
  operation,
}: Pick<ZoneOverview, 'zone' | 'state' | 'operation'>): void {
  if (state === 'active') return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot change zone "${zone}": it is ${state}${operation === undefined ? '' : ` (held by operation "${operation}")`}`,
    { details: { zone, state } },
  );
}

const TRANSITIONS: Readonly<Record<ZoneState, readonly ZoneState[]>> = {
  // A zone goes straight to `destroyed` if its creation is rolled back.
  creating: ['creating', 'active', 'destroying', 'destroyed'],
  active: ['active', 'destroying'],
  // A zone that is being destroyed can return to its previous state if nothing has been deleted yet.
  destroying: ['creating', 'active', 'destroying', 'destroyed'],
  destroyed: ['destroyed'],
};

/** Returns the manifest with a new zone state. Throws `Conflict` if the state transition is not allowed. */
export function withZoneState(manifest: ZoneManifest, state: ZoneState, at: string): ZoneManifest {
  if (!TRANSITIONS[manifest.state].includes(state)) {
    throw new ZonewrightError(
      'Conflict',
      `Cannot change the state of zone "${manifest.zone}" to ${state}: it is ${manifest.state}`,
      { details: { zone: manifest.zone, from: manifest.state, to: state } },
    );
  }
  if (state !== 'destroyed') return { ...manifest, state, updatedAt: at };
  return {
    ...withoutManifestEntries(
      manifest,
      manifest.made.filter(isDeletedImplicitly).map(({ step }) => step),
      at,
    ),
    state,
  };
}

/**
 * Whether a resource needs no delete call when its whole zone is destroyed. Routes are deleted with their table,
 * private DNS records with their hosted zone, and in-cluster objects with the machines, which may already be dead.
 */
export const isDeletedImplicitly = ({
  kind,
  step,
}: {
  readonly kind: Kind;
  readonly step: string;
}): boolean =>
  kind === 'route' ||
  (KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind) ||
  /^machines\/[^/]+\/names$/.test(step);

/** @param operation the id of the CreateZone operation, which finds the zone manifest that it wrote before it continued as new */
export function assertZoneIsNew(existing: ZoneManifest | undefined, operation: string | undefined): void {
  if (existing === undefined || existing.state === 'destroyed') return;
  if (operation !== undefined && existing.operation === operation) return;
  throw new ZonewrightError(
    'Conflict',
    `Cannot create zone "${existing.zone}": it already exists (state: ${existing.state})`,
  );
}
