/** What the kernel allows the computer as a whole, which machines of a sandbox share with everything else on it. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** The usual 128 are used up by a dozen machines; then no kubelet starts: "inotify_init: too many open files". */
const WANTED: Readonly<Record<string, number>> = { 'fs/inotify/max_user_instances': 8_192 };

/** Kubelets take the kernel for their own and set these: the computer would restart ten seconds after an oops. */
const BY_KUBELETS = [
  'kernel/panic',
  'kernel/panic_on_oops',
  'vm/overcommit_memory',
  'vm/panic_on_oom',
  'kernel/keys/root_maxkeys',
  'kernel/keys/root_maxbytes',
];

const KEPT = '/run/zonewright/kernel.json';

/** Raises limits that are lower than wanted, and notes how all was. Where that is not allowed they stay as they are. */
export function raiseKernelLimits(folder = '/proc/sys', kept = KEPT): void {
  const names = [...Object.keys(WANTED), ...BY_KUBELETS];
  const found = names.flatMap((name) => {
    const value = read(`${folder}/${name}`);
    return value === undefined ? [] : [[name, value]];
  });
  // The first sandbox found them as they were.
  if (!existsSync(kept)) {
    mkdirSync(dirname(kept), { recursive: true });
    writeFileSync(kept, JSON.stringify(Object.fromEntries(found)));
  }
  for (const [name, wanted] of Object.entries(WANTED))
    if (Number(read(`${folder}/${name}`) ?? Infinity) < wanted) write(`${folder}/${name}`, String(wanted));
}

/** Sets everything as it was before the first sandbox; called when the last one is gone. */
export function restoreKernelLimits(folder = '/proc/sys', kept = KEPT): void {
  if (!existsSync(kept)) return;
  const found = JSON.parse(readFileSync(kept, 'utf8')) as Record<string, string>;
  for (const [name, value] of Object.entries(found))
    if (read(`${folder}/${name}`) !== value) write(`${folder}/${name}`, value);
  rmSync(kept);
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
