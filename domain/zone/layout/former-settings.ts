/**
 * Finds the machines that still run with earlier settings of their zone. A machine reads its configuration only from its
 * user data, so it must be replaced to get new settings.
 *
 * Both the earlier and the current configuration are rendered by this release. Comparing with a machine's real user data
 * would also replace the machines that an earlier release merely rendered differently.
 */
import { isEqualJson } from '../../hash.ts';
import { MACHINE_ROLES, type MachineRole } from '../../pki/facts.ts';
import { withKubernetesDefaults } from '../spec/new-zone-defaults.ts';
import type { ManifestEntry, ZoneManifest } from '../state/zone-manifest.ts';
import { planMachineInSlot, zoneLayoutWithMachines } from './layout.ts';
import { machineConfig, type MachineSettings } from './machine-config.ts';
import { parseMachineName } from './machine-names.ts';

/**
 * Returns the manifest with new settings. It records the earlier settings of each machine that the change concerns, and
 * forgets those of machines that are gone or up to date again.
 */
export function withSettings(manifest: ZoneManifest, change: Partial<MachineSettings>): ZoneManifest {
  const { formerSettings = [], ...rest } = manifest;
  const { facts } = manifest;
  const spec = withKubernetesDefaults(change.spec ?? manifest.spec, manifest.spec.kubernetes);
  if (facts === undefined) return { ...manifest, spec };
  const next = { ...rest, spec, facts: { ...facts, temporal: change.temporal ?? facts.temporal } };
  const roles = rolesByInstance({ made: [...manifest.made, ...previousInstances(manifest)] });
  const listed = new Set(formerSettings.flatMap(({ instances }) => instances));
  const others = [...roles.keys()].filter((id) => !listed.has(id));
  const all = [...formerSettings, { spec: manifest.spec, temporal: facts.temporal, instances: others }];
  const outdated = all.flatMap((former) => {
    const concerned = MACHINE_ROLES.filter((role) => differingKeys(next, role, former).length > 0);
    const instances = former.instances.filter((id) => concerned.some((role) => role === roles.get(id)));
    return instances.length === 0 ? [] : [{ ...former, instances }];
  });
  return outdated.length === 0 ? next : { ...next, formerSettings: outdated };
}

/** Records that a new instance has the same settings as the instance `model`. */
export function withSettingsOfInstance(
  manifest: ZoneManifest,
  instanceId: string,
  model: string,
): ZoneManifest {
  const formerSettings = manifest.formerSettings?.map((former) =>
    former.instances.includes(model) && !former.instances.includes(instanceId)
      ? { ...former, instances: [...former.instances, instanceId] }
      : former,
  );
  return formerSettings === undefined ? manifest : { ...manifest, formerSettings };
}

/** Stands for an instance in `formerSettings` and `settingsOf`: the settings that a running update has yet to record. */
export const REQUESTED_SETTINGS = 'requested';

/** Lets machines launch with `spec` before it becomes the zone's. The next `withSettings` ends that. */
export function withRequestedSettings(manifest: ZoneManifest, spec: MachineSettings['spec']): ZoneManifest {
  const { formerSettings = [], facts, ...rest } = withSettings(manifest, {});
  if (facts === undefined) return manifest;
  const requested = {
    spec: withKubernetesDefaults(spec, manifest.spec.kubernetes),
    temporal: facts.temporal,
    instances: [REQUESTED_SETTINGS],
  };
  return { ...rest, facts, formerSettings: [...formerSettings, requested] };
}

const previousInstances = ({ unprovenSlots = {} }: ZoneManifest): ManifestEntry[] =>
  Object.values(unprovenSlots).flatMap(({ previous }) => previous ?? []);

/** The earlier settings that an instance still runs with, or `undefined` if it is up to date. */
export const formerSettingsOfInstance = (
  { formerSettings }: ZoneManifest,
  instanceId: string,
): MachineSettings | undefined => formerSettings?.find(({ instances }) => instances.includes(instanceId));

/** The keys of `machine.json` in which a machine differs from the zone's settings, such as `https`. Empty if none. */
export function outdatedConfigKeys(
  manifest: ZoneManifest,
  role: MachineRole,
  instanceId: string | undefined,
): string[] {
  const former = formerSettingsOfInstance(manifest, instanceId ?? '');
  return former === undefined ? [] : differingKeys(manifest, role, former);
}

/** The earlier settings that machines of a role still run with. */
export function formerSettingsOfRole(manifest: ZoneManifest, role: MachineRole): MachineSettings[] {
  const roles = rolesByInstance(manifest);
  return (manifest.formerSettings ?? []).filter(({ instances }) =>
    instances.some((id) => roles.get(id) === role),
  );
}

const rolesByInstance = ({ made }: Pick<ZoneManifest, 'made'>): Map<string, MachineRole> =>
  new Map(
    made.flatMap(({ step, ref }) => {
      const role = parseMachineName(/^machines\/([^/]+)\/instance$/.exec(step)?.[1] ?? '')?.role;
      return role === undefined || ref === undefined ? [] : [[ref.id, role] as const];
    }),
  );

function differingKeys({ spec, facts }: ZoneManifest, role: MachineRole, former: MachineSettings): string[] {
  if (facts === undefined) return [];
  // Both sides get the same machine, because `machineMatchesSpec` compares hardware and disks itself.
  const machine = planMachineInSlot(spec, role, 0);
  const render = (settings: MachineSettings): Readonly<Record<string, unknown>> => {
    const layout = zoneLayoutWithMachines(settings.spec, { ...facts, temporal: settings.temporal }, [
      machine,
    ]);
    const { cluster, format: _, ...config } = machineConfig(layout, machine);
    // The image determines the versions that a machine runs.
    return { ...config, ...cluster, versions: undefined };
  };
  const before = render(former);
  const now = render({ spec, temporal: facts.temporal });
  const keys = Object.keys({ ...before, ...now }).filter(
    (key) => !isEqualJson(before[key] ?? null, now[key] ?? null),
  );
  // A node's router fetches the services CA once, at boot, and its IAM role allows that only in a zone with `https`.
  const lacksServicesCa =
    role === 'worker' && spec.router === 'every-node' && spec.https && !former.spec.https;
  return lacksServicesCa ? [...keys, 'https'] : keys;
}
