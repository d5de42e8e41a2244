/** Checks the host's requirements before the sandbox starts anything. */
import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { SandboxError } from './errors.ts';

const GIB = 2 ** 30;
const NEEDED_GIB = 3;
export const LIGHT_DEMO_HINT = '"zonewright start --light" runs a demo without machines';

export interface LocalSystemInfo {
  readonly platform: string;
  readonly uid: number | undefined;
  /** Free disk space for the sandbox's state folder. */
  readonly freeBytes: number;
}

export async function readLocalSystemInfo(home: string): Promise<LocalSystemInfo> {
  let folder = home;
  while (!existsSync(folder)) folder = dirname(folder);
  const { bavail, bsize } = await statfs(folder);
  return { platform: process.platform, uid: process.getuid?.(), freeBytes: bavail * bsize };
}

/** @throws {SandboxError} unless the host runs Linux and, for a full sandbox, the user is root and there is enough free disk space */
export function assertHostRequirements(
  { platform, uid, freeBytes }: LocalSystemInfo,
  home: string,
  light: boolean = false,
): void {
  if (platform !== 'linux') {
    throw new SandboxError(
      'not-linux',
      `Cannot start the sandbox on "${platform}": expected Linux; "zonewright start" prints a container command that runs the demo`,
    );
  }
  if (light) return;
  if (uid !== 0) {
    throw new SandboxError(
      'not-root',
      `Cannot start the sandbox as user ${uid}: expected root; ${LIGHT_DEMO_HINT}`,
    );
  }
  if (freeBytes < NEEDED_GIB * GIB) {
    const free = (freeBytes / GIB).toFixed(1);
    throw new SandboxError(
      'no-space',
      `Cannot start the sandbox in "${home}": ${free} GiB free, expected ${NEEDED_GIB}`,
    );
  }
}
