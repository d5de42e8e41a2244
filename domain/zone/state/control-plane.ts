/** What EC2 reports about a zone's directors and borders. A restore is planned from it. */
import { isExternalHostId } from '../../hosts.ts';
import { InvalidInput } from '../../errors.ts';
import { availabilityZoneIndex, parseMachineName, machineStepIdPrefix } from '../layout/machine-names.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { etcdVolumeStep } from '../steps/slot-steps.ts';
import { machineNames, resourceRefsByStep, type ZoneManifest } from './zone-manifest.ts';

export interface ObservedMachine {
  readonly machine: string;
  /** Absent if the manifest records no instance. The machine then counts as terminated. */
  readonly instanceId?: string;
  /** Empty if the manifest records no instance. */
  readonly privateIp: string;
  readonly state: 'running' | 'stopped' | 'terminated';
  /** True for a director whose etcd volume exists. */
  readonly hasVolume: boolean;
}

export interface ControlPlaneState {
  readonly directors: readonly ObservedMachine[];
  readonly borders: readonly ObservedMachine[];
  /** The indexes of the availability zones that appear to be down. Absent if there are none. */
  readonly outages?: readonly number[];
  /** Replace every dead border before the restore, as a client of 0.3.0 plans it. */
  readonly bordersFirst?: true;
}

/** Reads states from EC2, by id. Ids that EC2 does not know are left out. */
export interface Ec2StateSources {
  readonly instances: (ids: string[]) => Promise<ReadonlyMap<string | undefined, string | undefined>>;
  readonly volumes: (ids: string[]) => Promise<ReadonlyMap<string | undefined, string | undefined>>;
}

/** The step id under which the manifest lists a director's etcd volume while a restore uses the director's slot. */
export const formerEtcdVolumeStep = (machine: string): string =>
  `${machineStepIdPrefix(machine)}former-etcd-volume`;

export const machinesInRole = (manifest: Pick<ZoneManifest, 'made'>, role: string): string[] =>
  machineNames(manifest).filter((name) => parseMachineName(name)?.role === role);

/** Reads the states of the directors, their etcd volumes and the borders that the manifest lists. */
export async function observeControlPlane(
  manifest: Pick<ZoneManifest, 'made'>,
  sources: Ec2StateSources,
): Promise<ControlPlaneState> {
  const refs = resourceRefsByStep(manifest.made);
  const directors = machinesInRole(manifest, 'director');
  const borders = machinesInRole(manifest, 'border');
  const instanceOf = (machine: string) => refs.get(instanceStep(machine))?.id;
  const workers = machinesInRole(manifest, 'worker')
    .filter((machine) => !isExternalHostId(instanceOf(machine)))
    .slice(0, SAMPLED_WORKERS);
  const volumeOf = (machine: string) =>
    (refs.get(formerEtcdVolumeStep(machine)) ?? refs.get(etcdVolumeStep(machine)))?.id;
  const instanceIds = [...directors, ...borders, ...workers].flatMap((machine) => instanceOf(machine) ?? []);
  const volumeIds = directors.flatMap((machine) => volumeOf(machine) ?? []);
  const [instances, volumes] = await Promise.all([
    instanceIds.length === 0 ? undefined : sources.instances(instanceIds),
    volumeIds.length === 0 ? undefined : sources.volumes(volumeIds),
  ]);
  const observe = (machine: string): ObservedMachine => {
    const instanceId = instanceOf(machine);
    return {
      machine,
      ...(instanceId === undefined ? {} : { instanceId }),
      privateIp: String(refs.get(instanceStep(machine))?.['privateIp'] ?? ''),
      // EC2 does not know the genesis host, which must not be taken for a lost director.
      state: isExternalHostId(instanceId) ? 'running' : simplifiedState(instances?.get(instanceId)),
      hasVolume: !['deleting', 'deleted'].includes(volumes?.get(volumeOf(machine)) ?? 'deleted'),
    };
  };
  const outages = outagesOf([...directors, ...borders, ...workers].map(observe));
  return {
    directors: directors.map(observe),
    borders: borders.map(observe),
    ...(outages.length > 0 && { outages }),
  };
}

const SAMPLED_WORKERS = 30;

/** An availability zone appears to be down if it has several machines, none of which runs, while others elsewhere do. */
function outagesOf(machines: readonly ObservedMachine[]): number[] {
  const isRunning = ({ state }: ObservedMachine): boolean => state === 'running';
  if (!machines.some(isRunning)) return [];
  return [...Map.groupBy(machines, ({ machine }) => availabilityZoneIndex(machine))]
    .filter(([, some]) => some.length > 1 && !some.some(isRunning))
    .map(([index]) => index)
    .toSorted((a, b) => a - b);
}

/** Replaces the guess with the availability zone that the user names, if any. */
export function withNamedOutages(
  observed: ControlPlaneState,
  { spec: { availabilityZones } }: ZoneManifest,
  avoid: string | undefined,
): ControlPlaneState {
  if (avoid === undefined) return observed;
  if (availabilityZones.includes(avoid)) return { ...observed, outages: [availabilityZones.indexOf(avoid)] };
  const expected = `one of ${availabilityZones.join(', ')}`;
  throw new InvalidInput('the availability zone to avoid', [{ path: 'avoid', value: avoid, expected }]);
}

/** Maps a transitional state to the one that it ends in, so that a plan does not change from one second to the next. */
function simplifiedState(state = 'terminated'): ObservedMachine['state'] {
  if (state === 'pending' || state === 'running') return 'running';
  return state === 'shutting-down' || state === 'terminated' ? 'terminated' : 'stopped';
}

/** True if no disk can still hold the director's copy of etcd. */
export const isDataLost = ({ state, hasVolume }: ObservedMachine): boolean =>
  state === 'terminated' && !hasVolume;

/** Returns the instance id of the zone's only director, if that instance and its disk are both gone. */
export function lostOnlyDirector({ directors }: Pick<ControlPlaneState, 'directors'>): string | undefined {
  const [only, ...others] = directors;
  return only !== undefined && others.length === 0 && isDataLost(only) ? only.instanceId : undefined;
}
