/** Keeps the zone manifest up to date while an operation creates, changes or deletes resources. */
import { holderOf } from '../../domain/lock/fence.ts';
import { isScaleUp } from '../../domain/lock/scope.ts';
import { urgencyOf } from '../../domain/lock/urgency.ts';
import type { InputOf } from '../../domain/operations.ts';
import { dependenciesOf, type PlannedStep } from '../../domain/plan.ts';
import type { ResourceUpdate } from '../../domain/zone/state/amend.ts';
import {
  manifestKey,
  type ManifestClaim,
  type ManifestEntry,
  type MigrationResult,
  type ZoneState,
} from '../../domain/zone/state/zone-manifest.ts';
import type { NewKubernetesVersion } from '../../domain/zone/state/kubernetes-versions.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { RollbackOutcome, Operation } from '../runtime/operation.ts';
import { waitUntilResourceReady } from '../runtime/readiness.ts';
import type { StartedStep, StepRecorder, FinishedStep } from '../runtime/steps.ts';

export interface ManifestWriter extends StepRecorder {
  /** Creates the zone manifest. Must be called before any resource is created. */
  open(): Promise<void>;
  /** Writes the zone's final state. */
  close(state: ZoneState): Promise<void>;
}

/** Updates the manifest of an existing zone. */
export interface ManifestEditor extends StepRecorder {
  /** Makes this operation the manifest's writer. Fails unless the zone is active. */
  hold(claim?: Pick<ManifestClaim, 'vacantDirector'>): Promise<void>;
  /** Records the zone's new spec and image. */
  specify(spec: ZoneSpec, imageId: string): Promise<void>;
  /** Records the zone's new Kubernetes version, despite a pause or an abort: a director already runs it. */
  recordKubernetesUpgrade(upgraded: NewKubernetesVersion): Promise<void>;
  /** Records the image that new machines will boot, and how new borders will connect to Temporal. */
  migrate(migrated: MigrationResult): Promise<void>;
  /** Records the progress of turning on the encryption of Secrets. */
  recordSecretsEncryption(secretsEncryption: 'started' | 'finished'): Promise<void>;
  /** True once this editor has written a step whose id has this prefix. */
  hasRecorded(prefix: string): boolean;
  /** Removes deleted resources from the manifest. */
  forget(steps: readonly string[]): Promise<void>;
}

/**
 * Writes `zones/<zone>/manifest.json` for a new zone. Each step is recorded before its first request, and its result with
 * the next write, so the manifest lists every resource that may exist however the operation ends. After a full rollback
 * the zone is marked destroyed. If resources were kept or could not be undone, they stay listed for `zone destroy`.
 *
 * @param finished the steps that the operation has finished before it continued as new
 */
export function createManifestWriter(
  operation: Operation,
  { zone, spec, facts }: InputOf<'CreateZone'>,
  finished: readonly string[],
): ManifestWriter {
  const name = { bucket: facts.bucket, key: manifestKey(zone) };
  const { change, forget, flush, noted, ...ledger } = openLedger(operation, name, [], finished);
  let isActive = false;
  const recordFailure = async ({ kept, undone, stuck }: RollbackOutcome) => {
    await flush();
    // Once the zone is active, a later failure of this operation must not mark it destroyed.
    if (kept || (isActive && (undone.length === 0 || operation.hasCommitted))) return;
    if (stuck.length === 0) operation.markZoneEnded();
    await forget(noted(stuck), stuck.length === 0 ? 'destroyed' : 'destroying');
  };
  if (finished.length > 0) operation.afterFailure(recordFailure);
  return {
    ...ledger,
    open: async () => {
      await operation.mutate['manifest.open']({ ...change(), spec, facts }, 'creating the manifest');
      operation.afterFailure(recordFailure);
    },
    close: async (state) => {
      await flush(state);
      isActive = state === 'active';
    },
  };
}

/**
 * Updates the manifest of an active zone while an operation adds or removes resources. After a failure, resources that
 * were undone are removed from it and the others stay. If the operation is terminated, the manifest still has what
 * `zone destroy` and `node remove` need.
 *
 * @param steps the steps that the operation will run; each is recorded with its dependencies
 */
export function createManifestEditor(
  operation: Operation,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  steps: readonly PlannedStep[] = [],
): ManifestEditor {
  const { change, forget, flush, noted, ...ledger } = openLedger(
    operation,
    { bucket, key: manifestKey(zone) },
    steps,
  );
  const recordFailure = async ({ kept, undone, stuck }: RollbackOutcome) => {
    await flush();
    // Committed steps have no undo any more, and stay in the manifest.
    const gone = noted(stuck).filter((step) => undone.includes(step));
    if (!kept && gone.length > 0) await forget(gone);
  };
  return {
    ...ledger,
    hold: async (claim) => {
      const { fence, id, input } = operation;
      const shared = isScaleUp(input) && fence && holderOf(fence) !== id && { sharedWith: holderOf(fence) };
      const repair = fence && urgencyOf('NodeReplace', input).repairs && { repairsUnder: fence.operation };
      const held = { ...change(), state: 'active', ...shared, ...repair, ...claim } as const;
      await operation.mutate['manifest.hold'](held, 'claiming the manifest');
      operation.afterFailure(recordFailure);
    },
    specify: (spec, imageId) =>
      operation.mutate['manifest.specify']({ ...change(), spec, imageId }, 'recording the new zone spec'),
    recordKubernetesUpgrade: (upgraded) =>
      operation.mutateNonCancellable['manifest.upgrade'](
        { ...change(), ...upgraded },
        `recording Kubernetes ${upgraded.version}`,
      ),
    migrate: (migrated) =>
      operation.mutate['manifest.migrate']({ ...change(), ...migrated }, 'recording the migration'),
    recordSecretsEncryption: (secretsEncryption) =>
      operation.mutate['manifest.encryption'](
        { ...change(), secretsEncryption },
        `recording that encryption has ${secretsEncryption}`,
      ),
    forget: async (gone) => {
      await flush();
      await forget(gone);
    },
  };
}

/** Maximum number of entries in one manifest write. Each entry takes about a kilobyte. */
const MAX_ENTRIES = 20;

/** Serializes and batches one operation's writes to one manifest. */
function openLedger(
  operation: Operation,
  object: { readonly bucket: string; readonly key: string },
  steps: readonly PlannedStep[] = [],
  finished: readonly string[] = [],
) {
  const name = { ...object, operation: operation.id };
  const change = () => ({ ...name, at: new Date().toISOString() });
  const needs = new Map(steps.map((step) => [step.step, dependenciesOf(step)]));
  const noted = new Set(finished);
  const recorded: string[] = [];
  let pending: ManifestEntry[] = [];
  let writing: Promise<void> = Promise.resolve();
  /** The queued manifest write, shared by all steps that start now. Separate writes would make them wait for later steps. */
  let next: Promise<void> | undefined;
  const write = async (state?: ZoneState) => {
    // Batched, so that no payload grows with the number of concurrent steps.
    while (pending.length > MAX_ENTRIES) await writeOnce(pending.splice(0, MAX_ENTRIES));
    if (pending.length > 0 || state !== undefined) await writeOnce(pending.splice(0), state);
  };
  const writeOnce = async (made: ManifestEntry[], state?: ZoneState) => {
    const known = made.flatMap(({ step }) =>
      needs.has(step) ? [[step, needs.get(step) ?? []] as const] : [],
    );
    const note = {
      ...change(),
      made,
      ...(known.length === 0 ? {} : { needs: Object.fromEntries(known) }),
      ...(state ? { state } : {}),
    };
    const summary = `writing the manifest (${state ?? `${made.length} more`})`;
    try {
      // Created resources must be recorded even if the operation is paused or aborted.
      await operation.mutateNonCancellable['manifest.note'](note, summary);
      recorded.push(...made.map(({ step }) => step));
    } catch (error) {
      pending = [...made, ...pending];
      throw error;
    }
  };
  const flush = (state?: ZoneState): Promise<void> => {
    // Each write waits for the previous one, even if that failed. Entries added meanwhile go into the next write.
    const written = writing.then(() => {
      next = undefined;
      return write(state);
    });
    writing = written.catch(() => undefined);
    return written;
  };
  return {
    change,
    flush,
    /** The recorded steps, except those that could not be undone. */
    noted: (stuck: readonly string[]) => [...noted].filter((step) => !stuck.includes(step)),
    begin: (begun: StartedStep): Promise<void> => {
      noted.add(begun.step);
      pending.push(begun);
      return (next ??= flush());
    },
    note: (made: FinishedStep): void => {
      pending.push(made);
    },
    written: () => flush(),
    hasRecorded: (prefix: string): boolean => recorded.some((step) => step.startsWith(prefix)),
    forget: async (gone: readonly string[], state?: ZoneState) => {
      const summary =
        state === undefined
          ? `writing the manifest (${gone.length} removed)`
          : `closing the manifest (${state})`;
      const input = { ...change(), steps: gone, ...(state ? { state } : {}) };
      await operation.mutateNonCancellable['manifest.forget'](input, summary);
      for (const step of gone) noted.delete(step);
    },
  };
}

/**
 * Updates a resource in place. There is no undo: until the update finishes, the manifest holds both the old and the new
 * plan, so that the next operation can move the resource to either.
 */
export async function updateResource(
  operation: Operation,
  manifest: StepRecorder,
  amendment: ResourceUpdate,
  summary: string,
): Promise<void> {
  const { step, kind, owner, plan } = amendment;
  const amend = async () => {
    manifest.note(amendment);
    await manifest.written();
    const ref = await operation.mutate['part.amend'](amendment, summary);
    await operation.askOnFailure(step, () => waitUntilResourceReady(operation, kind, { owner, plan }, ref));
    manifest.note({ step, kind, owner, plan, ref });
    await manifest.written();
  };
  await operation.asStep(step, amend, summary);
}
