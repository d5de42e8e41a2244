/** Puts container images on worker nodes, because tests cannot reach a registry. */
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { machinesOf, nsenterCommand, type Machine } from '../system/machines.ts';

/** Runs a command inside a machine, with a file of the host as its standard input. */
export const pipeFileInto = (machine: Machine, file: string, ...command: string[]): Promise<string> =>
  runHostCommand('sh', ['-c', 'exec "$@" <"$0"', file, ...nsenterCommand(machine, ...command).flat()]);

/** Imports an archive in `docker save` format into each running worker node of a zone. */
export async function importImageArchive(zone: string, archive: string): Promise<void> {
  for (const [name, machine] of await machinesOf(zone))
    if (name.startsWith('worker-'))
      await pipeFileInto(machine, archive, 'ctr', '-n', 'k8s.io', 'images', 'import', '-');
}
