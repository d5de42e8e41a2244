import { unitTemplatePath, SYSTEMD_UNIT_UID } from '../../domain/services/kubernetes/unit.ts';
import type { MachineFiles } from '../host/files.ts';

/** The owner of a service's credential files. For a systemd unit this is the `User=` of its template, name or uid. */
export function credentialFileOwner(files: MachineFiles, service: string, user: number): string | number {
  if (user !== SYSTEMD_UNIT_UID) return user;
  const [, owner = 'root'] = /^User=(\S+)$/m.exec(files.read(unitTemplatePath(service)) ?? '') ?? [];
  if (/^\d+$/.test(owner)) return Number(owner);
  // Fall back to root for an unknown user. Its unit cannot start anyway, and an error would block other services.
  return files
    .read('/etc/passwd')
    ?.split('\n')
    .some((line) => line.startsWith(`${owner}:`))
    ? owner
    : 'root';
}
