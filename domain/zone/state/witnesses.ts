/** Combines reports of stopped or unresponsive machines, and tells single machine failures from wider outages. */
import { z } from 'zod';
import { placeOf } from '../operations/join-slot.ts';
import { MOST_OFF, named, WITNESSES, type ClusterHealth, type Director } from './health.ts';
import { machineNamed } from '../layout/machine-names.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { machineNames, refsOf, type ZoneManifest } from './manifest.ts';

/** State of a machine that EC2 reports as running but that does not respond. */
export const SILENT = 'silent';
/** State of a director slot whose instance is gone. The machine name is used in place of the instance id. */
export const NO_MACHINE = 'without a machine';

const off = {
  /** `worker-2` */
  machine: z.string(),
  instanceId: z.string(),
  /** The EC2 state, such as `stopped` or `terminated`, or `silent` if it is running but unresponsive. */
  state: z.string(),
  /** For a `silent` machine, the sources that report it as unresponsive. */
  witnesses: z.array(z.enum(WITNESSES)).optional(),
};
export const machineOffSchema = z.strictObject({ ...off, since: z.iso.datetime() });
/** A machine in the manifest that is stopped or unresponsive, and the time when that was first seen. */
export type MachineOff = z.output<typeof machineOffSchema>;

/** The state of a zone's machines according to EC2 and the manifest. */
export interface MachinesSeen {
  /** False if the zone is being destroyed or is gone. For a watch, also false if its approval was revoked. */
  readonly active: boolean;
  /** Distinguishes the zone from another with the same name. Absent if the zone does not exist. */
  readonly createdAt?: string;
  readonly machines: number;
  readonly off: readonly Omit<MachineOff, 'since'>[];
  /** Machine names by instance id. Temporal workers of earlier releases omit this field and the next two. */
  readonly names?: Readonly<Record<string, string>>;
  readonly directors?: readonly Director[];
  /** Running instances that fail the EC2 status checks. */
  readonly impaired?: readonly string[];
}

export function directorsOf(manifest: ZoneManifest): Director[] {
  const refs = refsOf(manifest.made);
  return machineNames(manifest).flatMap((machine) => {
    const ref = refs.get(instanceStep(machine));
    if (ref === undefined || machineNamed(machine)?.role !== 'director') return [];
    return [{ machine, instanceId: ref.id, privateIp: String(ref['privateIp']) }];
  });
}

/** Keys of the problems that are already known, so that the next EC2 poll reports only changes. */
export const knownOf = ({ off, impaired = [] }: Pick<MachinesSeen, 'off' | 'impaired'>): string[] =>
  [...off.map(({ instanceId }) => instanceId), ...impaired.map((id) => `?${id}`)].toSorted();

/**
 * The machines that are stopped, or that at least one source reports as unresponsive.
 *
 * @param health `undefined` if the zone's Temporal worker is not responding
 */
export function troubled(
  { off, names = {}, impaired = [] }: MachinesSeen,
  health: ClusterHealth | undefined,
): MachinesSeen['off'] {
  const reports = { ...health?.silent, EC2: impaired };
  const silent = Object.entries(names).flatMap(([instanceId, machine]) => {
    const witnesses = WITNESSES.filter((witness) => reports[witness]?.includes(instanceId));
    const isOff = off.some((one) => one.instanceId === instanceId);
    return isOff || witnesses.length === 0 ? [] : [{ machine, instanceId, state: SILENT, witnesses }];
  });
  return named([...off, ...silent.filter(isProven), ...silent.filter((one) => !isProven(one))]);
}

/** A running machine needs two reports, because a single source may itself be cut off. */
export const isProven = ({ state, witnesses = [] }: MachinesSeen['off'][number]): boolean =>
  state !== SILENT || witnesses.length >= 2;

/** If more than this fraction of the machines is down, the cause is assumed to be a wider outage. */
const OUTAGE_FRACTION = 0.3;

/**
 * Why these failures look like a wider outage, or `undefined` if they may be independent. The watch compares these texts
 * with its memo during replay, so they must not change.
 */
export function partitionOf({ machines, off, names = {} }: Omit<MachinesSeen, 'active'>): string | undefined {
  if (off.length > MOST_OFF)
    return `more than ${MOST_OFF} of ${machines} machines are off at once, so something else is wrong`;
  if (off.length > 1 && off.length > OUTAGE_FRACTION * machines)
    return `${off.length} of ${machines} machines are off at once, so something else is wrong`;
  const places = Map.groupBy(Object.values(names), placeOf);
  const isOff = (name: string) => off.some(({ machine }) => machine === name);
  const lost = [...places.values()].find((all) => all.length > 1 && all.every(isOff));
  return lost && `all ${lost.length} machines of one availability zone are off, so something else is wrong`;
}

/** For example `stopped`, or `silent according to Kubernetes and border`. */
export const stateText = ({ state, witnesses }: MachinesSeen['off'][number]): string =>
  witnesses === undefined ? state : `${state} according to ${witnesses.join(' and ')}`;
