/** Paths of a worker node that a zone can open to containers. */
import { z } from 'zod';

/** Containers must not mount these or their parent directories, which hold the machine's keys and state. */
const CLOSED = [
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
export const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => path === folder || path.startsWith(`${folder}/`));
export const isPath = (path: string): boolean =>
  /^(\/[^/\0]+)+$/.test(path) && path.split('/').every((part) => part !== '..' && part !== '.');

/** A path that a zone file may list in `hostVolumes`. Whether a zone lists it is checked when a service is planned. */
export const hostPath = z
  .string()
  .refine(isPath, { error: 'an absolute path without "..", e.g. "/srv/data"' })
  .refine((path) => !isWithin(path, CLOSED) && !CLOSED.some((folder) => isWithin(folder, [path])), {
    error: `a path of the machine that is neither in nor above ${CLOSED.join(', ')}`,
  });
