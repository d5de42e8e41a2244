/** What EC2 reports about a zone's machines, and how single machine failures are told from wider outages. */
import { z } from 'zod';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { availabilityZoneIndex, roleOfMachine } from '../layout/machine-names.ts';
import { MAX_LISTED_DOWN_MACHINES, FAILURE_DETECTORS, type Director } from './health.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { machineNames, resourceRefsByStep, type ZoneManifest } from './zone-manifest.ts';
import { machinesInRole } from './control-plane.ts';
import { etcdVolumeStep } from '../steps/slot-steps.ts';

/** State of a machine that EC2 reports as running but that does not respond. */
export const UNRESPONSIVE_STATE = 'silent';

export const RETIRING_STATE = 'scheduled for retirement';
/** State of a slot that has its address or volume, but no instance. Its name is then used in place of an instance id. */
export const NO_INSTANCE_STATE = 'without a machine';
/** State of a director that a repair has removed, but not yet joined again. */
export const VACANT_STATE = 'missing';

const off = {
  /** The machine's name, e.g. `worker-2`. */
  machine: z.string(),
  instanceId: z.string(),
  /** The EC2 state, such as `stopped` or `terminated`, or `silent` if it is running but unresponsive. */
  state: z.string(),
  /** For a `silent` machine, the sources that report it as unresponsive. */
  witnesses: z.array(z.enum(FAILURE_DETECTORS)).optional(),
  /** Set for the zone's only border or director: how it is repaired. */
  soleRepair: z.enum(['replace', 'restart']).optional(),
};
export const downMachineSchema = z.strictObject({ ...off, since: z.iso.datetime() });
/** A machine in the manifest that is stopped or unresponsive, and the time when that was first seen. */
export type DownMachine = z.output<typeof downMachineSchema>;

/** The state of a zone's machines according to EC2 and the manifest. */
export interface MachineStates {
  /** False if the zone is being destroyed or is gone, or if the approval of its automatic replacements was revoked. */
  readonly active: boolean;
  /** When the zone was created, to tell it from another zone with the same name. Absent if the zone does not exist. */
  readonly createdAt?: string;
  readonly machines: number;
  readonly off: readonly Omit<DownMachine, 'since'>[];
  /** Machine names, keyed by instance id. This and the next fields are absent if the zone does not exist. */
  readonly names?: Readonly<Record<string, string>>;
  readonly directors?: readonly Director[];
  /** Running instances that fail the EC2 status checks. */
  readonly impaired?: readonly string[];
  /** The instance id of the only director, if it and its disk are gone and the zone file has `selfReplace.restore`. */
  readonly lostDirector?: string;
  /** By the instance ids of the only border and the only director. Absent while no machine is down or impaired. */
  readonly soleRepairs?: Readonly<Record<string, DownMachine['soleRepair']>>;
  /** Running machines that EC2 has scheduled to stop. Absent if there are none. */
  readonly retiring?: readonly ScheduledMachine[];
  /** Running machines that EC2 has scheduled to reboot or maintain. */
  readonly reboots?: readonly ScheduledMachine[];
  /** The names of the machines that have an etcd volume or a data volume. */
  readonly withVolume?: readonly string[];
  /** The names of the slots whose new machine has not passed its health check. */
  readonly unproven?: readonly string[];
  /** The names of the borders whose new machine is not in service discovery. */
  readonly unregistered?: readonly string[];
  /** The new borders and directors that have no certificates. They get none once their operation has ended. */
  readonly uncertified?: readonly string[];
  /** The worker nodes whose join has not made them schedulable. */
  readonly unadmitted?: readonly string[];
  /** The zone file's `selfReplace.restore` and `selfReplace.window`. */
  readonly mayRestore?: true;
  readonly window?: string;
}

export interface ScheduledMachine extends Pick<DownMachine, 'machine' | 'instanceId' | 'state'> {
  /** The earliest time of EC2's event, ISO 8601. */
  readonly at?: string;
}

/** The only director can be replaced while it is down only if its etcd has a volume of its own. */
export function soleRepairsOf(manifest: ZoneManifest): NonNullable<MachineStates['soleRepairs']> {
  const refs = resourceRefsByStep(manifest.made);
  return Object.fromEntries(
    ['border', 'director'].flatMap((role) => {
      const [machine = '', ...others] = machinesInRole(manifest, role);
      const id = refs.get(instanceStep(machine))?.id;
      if (id === undefined || others.length > 0) return [];
      return [[id, role === 'border' || refs.has(etcdVolumeStep(machine)) ? 'replace' : 'restart']];
    }),
  );
}

export function directorsInZoneManifest(manifest: ZoneManifest): Director[] {
  const refs = resourceRefsByStep(manifest.made);
  return machineNames(manifest).flatMap((machine) => {
    const ref = refs.get(instanceStep(machine));
    if (ref === undefined || roleOfMachine(machine) !== 'director') return [];
    return [{ machine, instanceId: ref.id, privateIp: String(ref['privateIp']) }];
  });
}

/** Lets a poll notice every change, also one that happens while no worker runs. */
export const machineStatesHash = (seen: MachineStates): string => sha256Hex(canonicalJson(seen)).slice(0, 16);

/** If more than this fraction of the machines is down, the cause is assumed to be a wider outage. */
const OUTAGE_FRACTION = 0.3;

/** Returns why the down machines look like a wider outage, or `undefined` if they could be independent failures. */
export function outageReason({
  machines,
  off,
  names = {},
}: Omit<MachineStates, 'active'>): string | undefined {
  if (off.length > MAX_LISTED_DOWN_MACHINES)
    return `more than ${MAX_LISTED_DOWN_MACHINES} of ${machines} machines are off at once, so something else is wrong`;
  if (off.length > 1 && off.length > OUTAGE_FRACTION * machines)
    return `${off.length} of ${machines} machines are off at once, so something else is wrong`;
  const places = Map.groupBy(Object.values(names), availabilityZoneIndex);
  const isOff = (name: string) => off.some(({ machine }) => machine === name);
  const lost = [...places.values()].find((all) => all.length > 1 && all.every(isOff));
  return lost && `all ${lost.length} machines of one availability zone are off, so something else is wrong`;
}

/** Formats the state of a down machine, e.g. `stopped` or `silent according to Kubernetes and border`. */
export const machineStateText = ({ state, witnesses }: MachineStates['off'][number]): string =>
  witnesses === undefined ? state : `${state} according to ${witnesses.join(' and ')}`;
