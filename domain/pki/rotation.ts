/** The state that a rotation keeps in the zone manifest, and the order that it gives to machines. */
import { z } from 'zod';
import {
  phasesOf,
  ROTATION_PHASES,
  ROTATION_TARGETS,
  type RotationPhase,
  type RotationTarget,
} from './rotation-names.ts';

/** A rotation that has begun and not ended. */
export const rotationSchema = z.object({
  /** The id of the operation that began the rotation. */
  id: z.string().min(1),
  targets: z.array(z.enum(ROTATION_TARGETS)).min(1),
  startedAt: z.iso.datetime(),
  /** The last phase that has begun. */
  phase: z.enum(ROTATION_PHASES),
  /** When each finished phase ended. */
  finished: z.partialRecord(z.enum(ROTATION_PHASES), z.iso.datetime()),
});
export type Rotation = z.output<typeof rotationSchema>;

export const remainingPhases = ({
  targets,
  finished,
}: Pick<Rotation, 'finished'> & Readonly<Record<'targets', readonly RotationTarget[]>>): RotationPhase[] =>
  phasesOf(targets).filter((phase) => finished[phase] === undefined);

/** When a rotation last changed which key is in use or accepted, by target. */
export const rotatedAtSchema = z.partialRecord(z.enum(ROTATION_TARGETS), z.iso.datetime());

export const targetsRotatedSince = (
  rotatedAt: z.output<typeof rotatedAtSchema> | undefined,
  since: string,
): RotationTarget[] =>
  ROTATION_TARGETS.filter((target) => Date.parse(rotatedAt?.[target] ?? '') > Date.parse(since));

/** Tells one machine to install its certificates again and to restart the units that use the targets. */
export const rotationOrderSchema = z.object({
  /** Names one phase of one rotation. The machine reports it when it has finished. */
  step: z.string(),
  /** Strings instead of an enum, so that a machine can read the order of a later release. */
  targets: z.array(z.string()),
  /** Whether the machine first replaces its private keys. */
  newKeys: z.boolean(),
});
export type RotationOrder = z.output<typeof rotationOrderSchema>;

/** Machines replace their keys in the first phase, so that a new CA never signs an old key. */
export function orderOf({ id, targets, phase }: Rotation): RotationOrder {
  const newKeys = phase === phasesOf(targets)[0] && targets.includes('machine-keys');
  return {
    step: `${id}/${phase}`,
    targets: targets.filter((target) => target !== 'machine-keys' || newKeys),
    newKeys,
  };
}

export const resumeCommandLine = (zone: string): string => `zonewright pki rotate ${zone} --resume`;

/** Says how far a rotation is, and how to continue it. */
export function describeRotation(zone: string, { targets, phase, finished }: Rotation): string {
  const progress = finished[phase] === undefined ? `is in phase "${phase}"` : `has finished phase "${phase}"`;
  return `the rotation of ${targets.join(', ')} ${progress}; if no operation runs it, "${resumeCommandLine(zone)}" continues it`;
}

export const rotationWarnings = (manifest: {
  readonly zone: string;
  readonly rotation?: Rotation | undefined;
}): string[] => (manifest.rotation ? [describeRotation(manifest.zone, manifest.rotation)] : []);
