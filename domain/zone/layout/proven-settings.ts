/**
 * Knows which settings have worked. An update records its image and settings in the zone manifest before any machine runs
 * them, so a repair cannot rely on those. It copies a machine that has worked instead.
 */
import { isExternalHostId } from '../../hosts.ts';
import type { MachineRole } from '../../pki/facts.ts';
import type { PlanOf } from '../../resources/index.ts';
import { INSTANCE_OPTION_NAMES, pickInstanceOptions } from '../../resources/instance-options.ts';
import type { WorkerPool } from '../spec/machine-fields.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { withKubernetesVersion } from '../state/kubernetes-versions.ts';
import {
  machineNames,
  selectManifestEntries,
  withManifestEntry,
  withoutManifestEntries,
  type ManifestEntry,
  type ZoneManifest,
} from '../state/zone-manifest.ts';
import { certificatesStep, instanceStep, nodeAdmissionStepId } from '../steps/machine-steps.ts';
import { formerSettingsOfInstance, withSettingsOfInstance } from './former-settings.ts';
import { selectorForMachineResources, roleOfMachine } from './machine-names.ts';
import { poolSecurityGroupName } from './pool-settings.ts';
import { machineMatchesSpec, poolsByMachine } from './pools.ts';

type Instance = PlanOf<'instance'>;

const machineOf = (step: string): string => /^machines\/([^/]+)\//.exec(step)?.[1] ?? '';
const entryAt = ({ made }: ZoneManifest, wanted: string): ManifestEntry | undefined =>
  made.find(({ step }) => step === wanted);

/** False if the slot is empty, or its machine has not passed its health check yet. */
export const hasWorked = (manifest: ZoneManifest, machine: string): boolean =>
  manifest.unprovenSlots?.[machine] === undefined &&
  [instanceStep, roleOfMachine(machine) === 'worker' ? nodeAdmissionStepId : certificatesStep].every(
    (step) => entryAt(manifest, step(machine))?.ref !== undefined,
  );

/** The last EC2 instance that has worked in a slot. It may be gone. */
function lastWorkingInstance(manifest: ZoneManifest, machine: string): ManifestEntry | undefined {
  const entry = hasWorked(manifest, machine)
    ? entryAt(manifest, instanceStep(machine))
    : manifest.unprovenSlots?.[machine]?.previous;
  return isExternalHostId(entry?.ref?.id) ? undefined : entry;
}

function withUnprovenSlots(manifest: ZoneManifest, slots: ZoneManifest['unprovenSlots'] = {}): ZoneManifest {
  const { unprovenSlots: _, ...rest } = manifest;
  return Object.keys(slots).length === 0 ? rest : { ...rest, unprovenSlots: slots };
}

/** Records that the machine in a slot has passed its health check. */
export function withProvenMachine(manifest: ZoneManifest, machine: string): ZoneManifest {
  const { [machine]: _, ...others } = manifest.unprovenSlots ?? {};
  return withUnprovenSlots(manifest, others);
}

/** Like `withManifestEntry`, and follows a new machine from its launch until it works. */
export function withNotedEntry(before: ZoneManifest, entry: ManifestEntry, at: string): ZoneManifest {
  const manifest = withManifestEntry(before, entry, at);
  const machine = machineOf(entry.step);
  const { step, kind, ref, former } = entry;
  if (manifest.state !== 'active' || machine === '') return manifest;
  // Both steps follow the health check: a node's admission, and the late registration of a border.
  const isLastStep =
    kind === 'node-admission' ||
    (kind === 'discovery-member' && former === undefined && entryAt(before, step)?.former !== undefined);
  if (isLastStep && ref) return withProvenMachine(manifest, machine);
  if (kind !== 'instance') return manifest;
  const { settingsOf } = entry.plan as Instance;
  if (ref) return settingsOf === undefined ? manifest : withSettingsOfInstance(manifest, ref.id, settingsOf);
  if (roleOfMachine(machine) === 'worker') return manifest;
  return withUnprovenSlots(manifest, { [machine]: {}, ...manifest.unprovenSlots });
}

/** Like `withoutManifestEntries`, and remembers the instance of a machine whose address or volume stays. */
export function withForgottenEntries(
  before: ZoneManifest,
  steps: readonly string[],
  at: string,
): ZoneManifest {
  const manifest = withoutManifestEntries(before, steps, at);
  const emptied = steps.map(machineOf).flatMap((machine) => {
    const previous = steps.includes(instanceStep(machine)) && lastWorkingInstance(before, machine);
    return previous ? [[machine, { previous }] as const] : [];
  });
  const exists = (machine: string): boolean =>
    selectManifestEntries(manifest, selectorForMachineResources(machine)).length > 0;
  const slots = [...Object.entries(before.unprovenSlots ?? {}), ...emptied];
  return withUnprovenSlots(manifest, Object.fromEntries(slots.filter(([name]) => exists(name))));
}

export interface ProvenSettings {
  /** The zone manifest, as if it recorded these settings. It is only for planning the new machine. */
  readonly manifest: ZoneManifest;
  /** The id of the instance that has worked with them. */
  readonly settingsOf: string;
}

export interface NewMachine {
  readonly role: MachineRole;
  /** The machine that it replaces. Its settings are preferred. */
  readonly replaces?: string | undefined;
  /** For a worker node, the index of its pool. */
  readonly pool?: number | undefined;
}

/** Returns `undefined` if the recorded settings have worked for such a machine, or if no others are known to have. */
export function provenSettingsFor(
  manifest: ZoneManifest,
  { role, replaces, pool = 0 }: NewMachine,
): ProvenSettings | undefined {
  const pools = role === 'worker' ? poolsByMachine(manifest) : undefined;
  const models = [...new Set([...machineNames(manifest), ...Object.keys(manifest.unprovenSlots ?? {})])]
    .filter((machine) => roleOfMachine(machine) === role)
    .toSorted((a, b) => Number(b === replaces) - Number(a === replaces))
    .flatMap((machine) => {
      const instance = lastWorkingInstance(manifest, machine);
      const isOwn = machine === replaces && !hasWorked(manifest, machine);
      return instance ? [{ machine, instance, isPeer: !pools || isOwn || pools.get(machine) === pool }] : [];
    })
    // An API server cannot go back to the version from before an upgrade.
    .filter(
      ({ instance }) =>
        role !== 'director' || versionOf(manifest, instance) === manifest.spec.kubernetes.version,
    );
  const peers = models.filter(({ isPeer }) => isPeer);
  if (peers.some(({ machine, instance }) => runsRecordedSettings(manifest, machine, instance, pool)))
    return undefined;
  const model = peers[0] ?? models[0];
  if (model === undefined) return undefined;
  const proven = withSoftwareOf(manifest, model.instance);
  // A node of another pool says nothing about this pool's hardware.
  const spec = model.isPeer
    ? withHardwareOf(proven.spec, model.instance.plan as Instance, role, pool)
    : proven.spec;
  return { manifest: { ...proven, spec }, settingsOf: model.instance.ref!.id };
}

/** `keptImages` does not count: a machine that may keep its image has not tried the recorded one. */
const runsRecordedSettings = (
  manifest: ZoneManifest,
  machine: string,
  instance: ManifestEntry,
  pool: number,
): boolean =>
  machineMatchesSpec(
    { ...withManifestEntry(manifest, instance, manifest.updatedAt), keptImages: undefined },
    machine,
    pool,
  );

const versionOf = ({ spec, kubernetesUpgrade }: ZoneManifest, { plan }: ManifestEntry): string =>
  kubernetesUpgrade?.earlier[(plan as Instance).imageId] ?? spec.kubernetes.version;

/** What an update changes in place keeps its recorded value. */
function withSoftwareOf(manifest: ZoneManifest, instance: ManifestEntry): ZoneManifest {
  const { facts } = manifest;
  const former = formerSettingsOfInstance(manifest, instance.ref!.id);
  const { workers, director, border, labels, tags, network } = manifest.spec;
  const spec = { ...(former ?? manifest).spec, workers, director, border, labels, tags, network };
  return {
    ...manifest,
    spec: withKubernetesVersion(spec, versionOf(manifest, instance)),
    imageId: (instance.plan as Instance).imageId,
    facts: facts && { ...facts, temporal: former?.temporal ?? facts.temporal },
    kubernetesUpgrade: undefined,
  };
}

function withHardwareOf(spec: ZoneSpec, actual: Instance, role: MachineRole, pool: number): ZoneSpec {
  const hardware = {
    instanceType: actual.instanceType,
    ...(actual.root?.volume && { rootVolume: actual.root.volume }),
    ...Object.fromEntries(INSTANCE_OPTION_NAMES.map((name) => [name, undefined])),
    ...pickInstanceOptions(actual),
  };
  if (role === 'border') return { ...spec, border: { ...spec.border, ...hardware } };
  if (role === 'director')
    return { ...spec, director: { ...spec.director, ...hardware, etcdQuotaGib: actual.etcdQuotaGib } };
  const workers = spec.workers.map((one, at) =>
    at === pool ? { ...one, ...hardware, ...poolFieldsOf(spec, actual) } : one,
  );
  return { ...spec, workers };
}

/** The reverse of `poolSettingsOf`. It leaves out a security group that the zone no longer has. */
const poolFieldsOf = (
  spec: ZoneSpec,
  { spot, otherTypes, taints, securityGroupNames = [] }: Instance,
): Pick<WorkerPool, 'spot' | 'instanceTypes' | 'taints' | 'securityGroups'> => ({
  spot,
  instanceTypes: otherTypes,
  taints: taints as WorkerPool['taints'],
  securityGroups: Object.keys(spec.network.securityGroups ?? {}).filter((name) =>
    securityGroupNames.includes(poolSecurityGroupName(spec, name)),
  ),
});
