/** Raises and restores host-wide kernel settings, which sandbox machines share with everything else on the host. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** Minimum sysctl values. A dozen machines exhaust the default of 128 inotify instances, and kubelets then fail. */
const WANTED: Readonly<Record<string, number>> = { 'fs/inotify/max_user_instances': 8_192 };

/** Sysctls that kubelets change on the host's kernel. Unless restored, an oops would reboot the host after 10 s. */
const SET_BY_KUBELETS = [
  'kernel/panic',
  'kernel/panic_on_oops',
  'vm/overcommit_memory',
  'vm/panic_on_oom',
  'kernel/keys/root_maxkeys',
  'kernel/keys/root_maxbytes',
];

const SAVED_SETTINGS_FILE = '/run/zonewright/kernel.json';

/** Saves the current settings and raises the limits that are too low. Limits that are not writable are left as is. */
export function raiseKernelLimits(folder = '/proc/sys', savedFile = SAVED_SETTINGS_FILE): void {
  const names = [...Object.keys(WANTED), ...SET_BY_KUBELETS];
  const found = names.flatMap((name) => {
    const value = read(`${folder}/${name}`);
    return value === undefined ? [] : [[name, value]];
  });
  // Only the first sandbox sees the original values.
  if (!existsSync(savedFile)) {
    mkdirSync(dirname(savedFile), { recursive: true });
    writeFileSync(savedFile, JSON.stringify(Object.fromEntries(found)));
  }
  for (const [name, wanted] of Object.entries(WANTED))
    if (Number(read(`${folder}/${name}`) ?? Infinity) < wanted) write(`${folder}/${name}`, String(wanted));
}

/** Restores the settings that the first sandbox saved. Called when the last sandbox is taken down. */
export function restoreKernelLimits(folder = '/proc/sys', savedFile = SAVED_SETTINGS_FILE): void {
  if (!existsSync(savedFile)) return;
  const found = JSON.parse(readFileSync(savedFile, 'utf8')) as Record<string, string>;
  for (const [name, value] of Object.entries(found))
    if (read(`${folder}/${name}`) !== value) write(`${folder}/${name}`, value);
  rmSync(savedFile);
}

const read = (path: string): string | undefined =>
  existsSync(path) ? readFileSync(path, 'utf8').trim() : undefined;

function write(path: string, value: string): void {
  try {
    writeFileSync(path, value);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EACCES' && code !== 'EPERM' && code !== 'EROFS') throw error;
  }
}
