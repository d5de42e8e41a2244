import { patched } from '@temporalio/workflow';
import type { InputOf } from '../../domain/operations.ts';
import { dependenciesOf, type PlannedStep } from '../../domain/plan.ts';
import type { Amendment } from '../../domain/zone/operations/amend.ts';
import {
  manifestKey,
  type ManifestEntry,
  type Migrated,
  type ZoneState,
} from '../../domain/zone/state/manifest.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { FailedEnd, Operation } from '../runtime/operation.ts';
import { untilReady } from '../runtime/readiness.ts';
import { madeBefore, type Begun, type Ledger, type Made } from '../runtime/steps.ts';

export interface ManifestWriter extends Ledger {
  /** Writes the manifest before anything is made. */
  open(): Promise<void>;
  /** Writes the last state. */
  close(state: ZoneState): Promise<void>;
}

/** Keeps the manifest of a zone that is there already. */
export interface ZoneParts extends Ledger {
  /** Takes the manifest over; refused unless the zone is active. */
  hold(): Promise<void>;
  /** Says what the zone is to be from now on. */
  specify(spec: ZoneSpec, imageId: string): Promise<void>;
  /** Records the image of later machines, and how later borders reach Temporal. */
  migrate(migrated: Migrated): Promise<void>;
  /** Forgets parts that are gone. */
  forget(steps: readonly string[]): Promise<void>;
}

/**
 * Keeps `zones/<zone>/manifest.json` as the work goes: that a step is begun is written before anything is asked for, what
 * it made with the next write. So whatever ends the operation, the manifest names all that there may be. It follows to
 * the end: a creation that was undone leaves a destroyed zone, one that was kept or could not be undone leaves what
 * `zone destroy` needs.
 */
export function manifestWriter(
  operation: Operation,
  { zone, spec, facts }: InputOf<'CreateZone'>,
): ManifestWriter {
  const name = { bucket: facts.bucket, key: manifestKey(zone) };
  const { change, forget, flush, noted, ...ledger } = openLedger(operation, name);
  let isActive = false;
  const followFailure = async ({ kept, undone, stuck }: FailedEnd) => {
    await flush();
    // A zone that has become active is no longer this creation's to give up.
    if (kept || (isActive && (undone.length === 0 || operation.hasKept))) return;
    if (stuck.length === 0) operation.zoneEnds();
    await forget(noted(stuck), stuck.length === 0 ? 'destroyed' : 'destroying');
  };
  return {
    ...ledger,
    open: async () => {
      if (madeBefore(operation).size === 0)
        await operation.act('manifest.open', { ...change(), spec, facts }, 'beginning the manifest');
      operation.afterFailure(followFailure);
    },
    close: async (state) => {
      await flush(state);
      isActive = state === 'active';
    },
  };
}

/**
 * Keeps the manifest of an active zone while an operation adds parts to it or takes some away. When the operation
 * failed, the manifest says again what is there: what was undone is forgotten, what could not be undone stays in it.
 * An operation that was terminated leaves what `zone destroy` and `node remove` need.
 *
 * @param steps what the operation will make: each is written with the steps that it needs
 */
export function zoneParts(
  operation: Operation,
  { bucket, zone }: { readonly bucket: string; readonly zone: string },
  steps: readonly PlannedStep[] = [],
): ZoneParts {
  const { change, forget, flush, noted, ...ledger } = openLedger(
    operation,
    { bucket, key: manifestKey(zone) },
    steps,
  );
  const followFailure = async ({ kept, undone, stuck }: FailedEnd) => {
    await flush();
    // What has no undo any more is there to stay.
    const gone = noted(stuck).filter((step) => undone.includes(step));
    if (!kept && gone.length > 0) await forget(gone);
  };
  return {
    ...ledger,
    hold: async () => {
      const held = { ...change(), state: 'active' } as const;
      await operation.act('manifest.hold', held, 'taking the manifest over');
      operation.afterFailure(followFailure);
    },
    specify: (spec, imageId) =>
      operation.act('manifest.specify', { ...change(), spec, imageId }, 'writing what the zone is to be'),
    migrate: (migrated) =>
      operation.act('manifest.migrate', { ...change(), ...migrated }, 'recording the migration'),
    forget: async (gone) => {
      await flush();
      await forget(gone);
    },
  };
}

/** Parts in one write, at most; each takes about a kilobyte. */
const MOST = 20;

const SHARES_WRITES = 'steps-share-a-write';

/** Writes of one operation to one manifest, one after the other. */
function openLedger(
  operation: Operation,
  object: { readonly bucket: string; readonly key: string },
  steps: readonly PlannedStep[] = [],
) {
  const name = { ...object, operation: operation.id };
  const change = () => ({ ...name, at: new Date().toISOString() });
  const needs = new Map(steps.map((step) => [step.step, dependenciesOf(step)]));
  const noted = new Set(madeBefore(operation).keys());
  let pending: ManifestEntry[] = [];
  let writing: Promise<void> = Promise.resolve();
  /** The write that steps wait for which begin now. With one of its own each would wait for those that begin later, too. */
  let next: Promise<void> | undefined;
  const write = async (state?: ZoneState) => {
    // However many steps begin at the same time, no payload grows with the zone.
    while (pending.length > MOST) await writeOnce(pending.splice(0, MOST));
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
      // Neither paused nor aborted: what was made must be written down.
      await operation.mustAct('manifest.note', note, summary);
    } catch (error) {
      pending = [...made, ...pending];
      throw error;
    }
  };
  const flush = (state?: ZoneState): Promise<void> => {
    // Each write waits for the one before, whatever became of that; what is noted meanwhile is in the next.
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
    /** Steps that were noted, but for those that could not be undone. */
    noted: (stuck: readonly string[]) => [...noted].filter((step) => !stuck.includes(step)),
    begin: (begun: Begun): Promise<void> => {
      noted.add(begun.step);
      pending.push(begun);
      return patched(SHARES_WRITES) ? (next ??= flush()) : flush();
    },
    note: (made: Made): void => {
      pending.push(made);
    },
    written: () => flush(),
    forget: async (gone: readonly string[], state?: ZoneState) => {
      const summary =
        state === undefined
          ? `writing the manifest (${gone.length} less)`
          : `closing the manifest (${state})`;
      const input = { ...change(), steps: gone, ...(state ? { state } : {}) };
      await operation.mustAct('manifest.forget', input, summary);
      for (const step of gone) noted.delete(step);
    },
  };
}

/**
 * Changes a part where it stands. It has no undo: until it is done the manifest says both what the part was and what it is to
 * be, so that the next operation can take it either way.
 */
export async function amendPart(
  operation: Operation,
  manifest: Ledger,
  amendment: Amendment,
  summary: string,
): Promise<void> {
  const { step, kind, owner, plan } = amendment;
  const amend = async () => {
    manifest.note(amendment);
    await manifest.written();
    const ref = await operation.act('part.amend', amendment, summary);
    await operation.orDecide(step, () => untilReady(operation, kind, { owner, plan }, ref));
    manifest.note({ step, kind, owner, plan, ref });
    await manifest.written();
  };
  await operation.asStep(step, amend, summary);
}
