import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Lists the loop devices whose backing file is inside a folder. */
export function loopDevicesInFolder(folder: string): string[] {
  if (!existsSync('/sys/block')) return [];
  return readdirSync('/sys/block').filter((device) => {
    const backing = join('/sys/block', device, 'loop/backing_file');
    return existsSync(backing) && readFileSync(backing, 'utf8').startsWith(`${folder}/`);
  });
}
