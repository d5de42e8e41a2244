import { templatePath, UNIT_USER } from '../../domain/services/kubernetes/unit.ts';
import type { MachineFiles } from '../host/files.ts';

/** Whose the files are that a user of a service is given: a unit runs as its template says, by name or number. */
export function ownerOf(files: MachineFiles, service: string, user: number): string | number {
  if (user !== UNIT_USER) return user;
  const [, owner = 'root'] = /^User=(\S+)$/m.exec(files.read(templatePath(service)) ?? '') ?? [];
  if (/^\d+$/.test(owner)) return Number(owner);
  // One that the machine does not have can run nothing, and keeps no other service from what it needs.
  return files
    .read('/etc/passwd')
    ?.split('\n')
    .some((line) => line.startsWith(`${owner}:`))
    ? owner
    : 'root';
}
