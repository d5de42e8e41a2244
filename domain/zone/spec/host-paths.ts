/** Validates the directories on worker nodes that a zone allows containers to mount. */
import { z } from 'zod';

/** Directories with the machine's keys and state. Containers must not mount them or their parent directories. */
const PROTECTED_PATHS = [
  '/dev',
  '/etc',
  '/proc',
  '/sys',
  '/run',
  '/var/run',
  '/root',
  '/boot',
  '/var/lib/kubelet',
  '/var/lib/etcd',
  '/var/lib/etcd-discovery',
  '/var/lib/containerd',
  '/var/lib/zonewright',
];
export const isWithinFolders = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => path === folder || path.startsWith(`${folder}/`));
export const isCleanAbsolutePath = (path: string): boolean =>
  /^(\/[^/\0]+)+$/.test(path) && path.split('/').every((part) => part !== '..' && part !== '.');

/** The schema of a directory in the zone file's `hostVolumes`, the list of host paths that services can mount. */
export const hostPathSchema = z
  .string()
  .refine(isCleanAbsolutePath, { error: 'an absolute path without "..", e.g. "/srv/data"' })
  .refine(
    (path) =>
      !isWithinFolders(path, PROTECTED_PATHS) &&
      !PROTECTED_PATHS.some((folder) => isWithinFolders(folder, [path])),
    {
      error: `a host path that is neither in nor above ${PROTECTED_PATHS.join(', ')}`,
    },
  );

/** True on the instance store, whose content does not even outlast a stop of the machine. */
export const isScratchPath = (path: string): boolean => isWithinFolders(path, ['/srv/scratch']);
