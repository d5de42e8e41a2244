/** Who says of a machine that it is off or silent, and whether it is the machine that has broken or what is around it. */
import { z } from 'zod';
import { placeOf } from '../operations/join-slot.ts';
import { MOST_OFF, named, WITNESSES, type ClusterHealth, type Director } from './health.ts';
import { machineNamed } from '../layout/machine-names.ts';
import { instanceStep } from '../steps/machine-steps.ts';
import { machineNames, refsOf, type ZoneManifest } from './manifest.ts';

/** State of a machine that runs as EC2 says it, and does not answer. */
export const SILENT = 'silent';
/** State of a director's slot whose machine is gone; its name stands for the instance. */
export const NO_MACHINE = 'without a machine';

const off = {
  /** `worker-2` */
  machine: z.string(),
  instanceId: z.string(),
  /** As EC2 says it: `stopped`, `terminated` ...; or `silent`. */
  state: z.string(),
  /** Of one that is silent: who says so. */
  witnesses: z.array(z.enum(WITNESSES)).optional(),
};
export const machineOffSchema = z.strictObject({ ...off, since: z.iso.datetime() });
/** A machine that the manifest lists and that does not run or does not answer, and when that was noticed. */
export type MachineOff = z.output<typeof machineOffSchema>;

/** What EC2 and the manifest say of a zone. */
export interface MachinesSeen {
  /** False once the zone is being destroyed, or is no more; for a watch also once its approval is withdrawn. */
  readonly active: boolean;
  /** By which another zone of this name is told from it; absent where there is none. */
  readonly createdAt?: string;
  readonly machines: number;
  readonly off: readonly Omit<MachineOff, 'since'>[];
  /** Of all machines, by their instances. Workers of earlier releases say none of these three. */
  readonly names?: Readonly<Record<string, string>>;
  readonly directors?: readonly Director[];
  /** Instances that run and fail EC2's checks. */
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

/** What the next look at EC2 need not tell again. */
export const knownOf = ({ off, impaired = [] }: Pick<MachinesSeen, 'off' | 'impaired'>): string[] =>
  [...off.map(({ instanceId }) => instanceId), ...impaired.map((id) => `?${id}`)].toSorted();

/** Machines that are off, and those that somebody calls silent. @param health absent where nobody in the zone answers */
export function troubled(
  { off, names = {}, impaired = [] }: MachinesSeen,
  health: ClusterHealth | undefined,
): MachinesSeen['off'] {
  const said = { ...health?.silent, EC2: impaired };
  const silent = Object.entries(names).flatMap(([instanceId, machine]) => {
    const witnesses = WITNESSES.filter((witness) => said[witness]?.includes(instanceId));
    const isOff = off.some((one) => one.instanceId === instanceId);
    return isOff || witnesses.length === 0 ? [] : [{ machine, instanceId, state: SILENT, witnesses }];
  });
  return named([...off, ...silent.filter(isProven), ...silent.filter((one) => !isProven(one))]);
}

/** Of a machine that runs one witness may be wrong: it may be the witness that is cut off. */
export const isProven = ({ state, witnesses = [] }: MachinesSeen['off'][number]): boolean =>
  state !== SILENT || witnesses.length >= 2;

/** Above this share of a zone no machine has broken, but what is around them. */
const SHARE = 0.3;

/** Why these machines have not broken each by itself; nothing where they may have. */
export function partitionOf({ machines, off, names = {} }: Omit<MachinesSeen, 'active'>): string | undefined {
  if (off.length > MOST_OFF)
    return `more than ${MOST_OFF} of ${machines} machines are off at once, so something else is wrong`;
  if (off.length > 1 && off.length > SHARE * machines)
    return `${off.length} of ${machines} machines are off at once, so something else is wrong`;
  const places = Map.groupBy(Object.values(names), placeOf);
  const isOff = (name: string) => off.some(({ machine }) => machine === name);
  const lost = [...places.values()].find((all) => all.length > 1 && all.every(isOff));
  return lost && `all ${lost.length} machines of one availability zone are off, so something else is wrong`;
}

/** `stopped`, or `silent for Kubernetes and border`. */
export const stateText = ({ state, witnesses }: MachinesSeen['off'][number]): string =>
  witnesses === undefined ? state : `${state} for ${witnesses.join(' and ')}`;
