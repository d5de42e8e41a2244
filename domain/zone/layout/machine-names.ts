/** What machines are called, and by which steps a manifest knows them. */
import { ROLES, type MachineRole } from '../../pki/facts.ts';
import { borderAddress } from '../steps/network-steps.ts';

/** Steps below it are all of one machine. */
export const machineFolder = (machine: string): string => `machines/${machine}/`;

/** `worker-2` in its parts; `undefined` for what is no machine's name. */
export function machineNamed(
  name: string,
): { readonly role: MachineRole; readonly slot: number } | undefined {
  const [, role, slot] = /^([a-z]+)-(0|[1-9]\d{0,3})$/.exec(name) ?? [];
  const known = ROLES.find((one) => one === role);
  return known === undefined ? undefined : { role: known, slot: Number(slot) };
}

/** All that comes and goes with a machine: of a border its reserved address, too. */
export function ofMachine(machine: string): { readonly prefixes: string[]; readonly steps?: string[] } {
  const named = machineNamed(machine);
  const address = named?.role === 'border' ? { steps: [borderAddress(named.slot)] } : {};
  return { prefixes: [machineFolder(machine)], ...address };
}
