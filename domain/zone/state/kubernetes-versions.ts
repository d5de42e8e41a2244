/** The Kubernetes version of each machine of a zone. They differ while an upgrade is unfinished. */
import { z } from 'zod';
import { ZonewrightError } from '../../errors.ts';
import type { MachineRole } from '../../pki/facts.ts';
import type { PlanOf } from '../../resources/index.ts';
import { roleOfMachine } from '../layout/machine-names.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { minorVersionOf } from '../spec/versions.ts';

/** What the zone manifest records about the last change of `kubernetes.version`. */
export const kubernetesUpgradeSchema = z.object({
  from: z.string(),
  /** The backup that was taken before the first director changed. */
  backup: z.string().optional(),
  /** The versions of the images and external hosts, by id, that were in use then. All others have the spec's. */
  earlier: z.record(z.string(), z.string()),
});

export interface MachineKubernetesVersion {
  readonly machine: string;
  readonly role: MachineRole | undefined;
  readonly isHost: boolean;
  /** What fixes the machine's software: the id of its image or, for a host outside EC2, its own id. */
  readonly source: string;
  readonly version: string;
}

interface Software {
  readonly spec: ZoneSpec;
  readonly imageId: string;
}

interface Entry {
  readonly kind: string;
  readonly step: string;
  readonly plan: unknown;
}

/** The fields of the zone manifest that determine the versions. */
interface Versioned extends Software {
  readonly made: readonly Entry[];
  readonly unprovenSlots?: Readonly<Record<string, { readonly previous?: Entry | undefined }>> | undefined;
  readonly kubernetesUpgrade?: z.output<typeof kubernetesUpgradeSchema> | undefined;
}

export function machineKubernetesVersions(manifest: Versioned): MachineKubernetesVersion[] {
  const { made, spec, kubernetesUpgrade } = manifest;
  return made.flatMap(({ kind, step, plan }) => {
    if (kind !== 'instance' && kind !== 'host') return [];
    const machine = step.split('/')[1] ?? '';
    const isHost = kind === 'host';
    const source = isHost ? (plan as PlanOf<'host'>).id : (plan as PlanOf<'instance'>).imageId;
    const version = kubernetesUpgrade?.earlier[source] ?? spec.kubernetes.version;
    return { machine, role: roleOfMachine(machine), isHost, source, version };
  });
}

/** Returns a director that still runs the minor version before the zone's, if there is one. */
export function directorOnEarlierMinor(manifest: Versioned): MachineKubernetesVersion | undefined {
  if (manifest.kubernetesUpgrade === undefined) return undefined;
  const minor = minorVersionOf(manifest.spec.kubernetes.version);
  return machineKubernetesVersions(manifest).find(
    ({ role, version }) => role === 'director' && minorVersionOf(version) < minor,
  );
}

export const withKubernetesVersion = (spec: ZoneSpec, version: string): ZoneSpec => ({
  ...spec,
  kubernetes: { ...spec.kubernetes, version },
});

/**
 * Returns the spec and the image for a joining machine. A kubelet must not be newer than any API server, so a worker
 * node boots the previous image for as long as a director does.
 *
 * @throws {ZonewrightError} `Conflict` for a host outside EC2 at such a time, because no update could replace it later
 */
export function softwareOfJoiningMachine(
  {
    zone,
    spec,
    imageId,
    earlierDirector: director,
  }: Software & { readonly zone: string; readonly earlierDirector?: MachineKubernetesVersion },
  { role, host }: { readonly role: MachineRole; readonly host?: unknown },
): Software {
  if (role !== 'worker' || director === undefined) return { spec, imageId };
  if (host === undefined)
    return { spec: withKubernetesVersion(spec, director.version), imageId: director.source };
  throw new ZonewrightError(
    'Conflict',
    `Cannot join a non-EC2 host to zone "${zone}": ${director.machine} still runs Kubernetes ${director.version}; run "zonewright zone update" first, to finish the upgrade to ${spec.kubernetes.version}`,
  );
}

export interface NewKubernetesVersion extends Pick<ZoneSpec, 'image'> {
  readonly version: string;
  readonly imageId: string;
  /** The backup that was taken before the first director changed. */
  readonly backup?: string | undefined;
}

/** Makes a version the zone's own, and notes what its existing machines run. Idempotent. */
export function withUpgradedKubernetes<M extends Versioned>(
  manifest: M,
  { version, image, imageId, backup }: NewKubernetesVersion,
): M {
  const from = manifest.spec.kubernetes.version;
  if (from === version) return manifest;
  // A repair may launch the image of a deleted machine again.
  const deleted = Object.values(manifest.unprovenSlots ?? {}).flatMap(({ previous }) => previous ?? []);
  const earlier = machineKubernetesVersions({ ...manifest, made: [...manifest.made, ...deleted] })
    .filter(({ source }) => source !== imageId)
    .map((machine) => [machine.source, machine.version] as const);
  return {
    ...manifest,
    spec: { ...withKubernetesVersion(manifest.spec, version), image },
    imageId,
    // No machine may keep an image of the previous version.
    keptImages: undefined,
    kubernetesUpgrade: { from, backup, earlier: Object.fromEntries(earlier) },
  };
}
