/** What EC2 reports about a zone's directors and borders. A restore is planned from it. */
import { isExternalHostId } from '../../hosts.ts';
import { parseMachineName, machineStepIdPrefix } from '../layout/machine-names.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { etcdVolumeStep } from '../steps/slot-steps.ts';
import { machineNames, resourceRefsByStep, type ZoneManifest } from './manifest.ts';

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
  const volumeOf = (machine: string) =>
    (refs.get(formerEtcdVolumeStep(machine)) ?? refs.get(etcdVolumeStep(machine)))?.id;
  const instanceIds = [...directors, ...borders].flatMap((machine) => instanceOf(machine) ?? []);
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
  return { directors: directors.map(observe), borders: borders.map(observe) };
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
