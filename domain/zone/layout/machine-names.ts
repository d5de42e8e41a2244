/** Machine names, and the step ids under which the manifest lists a machine's resources. */
import { MACHINE_ROLES, type MachineRole } from '../../pki/facts.ts';
import { borderAddressStep } from '../steps/network-steps.ts';
import { AVAILABILITY_ZONE_COUNT } from './addresses.ts';

/** The prefix of a machine's step ids. */
export const machineStepIdPrefix = (machine: string): string => `machines/${machine}/`;

/** Splits a machine name such as `worker-2` into its role and number (`slot`). Returns `undefined` if it is invalid. */
export function parseMachineName(
  name: string,
): { readonly role: MachineRole; readonly slot: number } | undefined {
  const [, role, slot] = /^([a-z]+)-(0|[1-9]\d{0,3})$/.exec(name) ?? [];
  const known = MACHINE_ROLES.find((one) => one === role);
  return known === undefined ? undefined : { role: known, slot: Number(slot) };
}

/** Returns `undefined` if there is no name, or it is invalid. */
export const roleOfMachine = (name: string | undefined): MachineRole | undefined =>
  parseMachineName(name ?? '')?.role;

/** Selects all resources of a machine in the manifest, including a border's Elastic IP. */
export function selectorForMachineResources(machine: string): {
  readonly prefixes: string[];
  readonly steps?: string[];
} {
  const named = parseMachineName(machine);
  const address = named?.role === 'border' ? { steps: [borderAddressStep(named.slot)] } : {};
  return { prefixes: [machineStepIdPrefix(machine)], ...address };
}

/** The index of a machine's availability zone, from 0. */
export const availabilityZoneIndex = (machine: string): number =>
  (parseMachineName(machine)?.slot ?? 0) % AVAILABILITY_ZONE_COUNT;
