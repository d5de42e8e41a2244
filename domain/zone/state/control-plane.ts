/** What EC2 reports about a zone's directors and borders. A restore is planned from it. */
import { InvalidInput } from '../../errors.ts';
import { machineStepIdPrefix, roleOfMachine } from '../layout/machine-names.ts';
import { machineNames, type ZoneManifest } from './zone-manifest.ts';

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
}

/** The step id under which the manifest lists a director's etcd volume while a restore uses the director's slot. */
export const formerEtcdVolumeStep = (machine: string): string =>
  `${machineStepIdPrefix(machine)}former-etcd-volume`;

export const machinesInRole = (manifest: Pick<ZoneManifest, 'made'>, role: string): string[] =>
  machineNames(manifest).filter((name) => roleOfMachine(name) === role);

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

/** True if no disk can still hold the director's copy of etcd. */
export const isDataLost = ({ state, hasVolume }: ObservedMachine): boolean =>
  state === 'terminated' && !hasVolume;

/** Returns the instance id of the zone's only director, if that instance and its disk are both gone. */
export function lostOnlyDirector({ directors }: Pick<ControlPlaneState, 'directors'>): string | undefined {
  const [only, ...others] = directors;
  return only !== undefined && others.length === 0 && isDataLost(only) ? only.instanceId : undefined;
}
