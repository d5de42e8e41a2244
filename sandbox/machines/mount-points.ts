import { readFileSync } from 'node:fs';

/** All mount points of this process, in the order in which they were mounted. The kernel writes a space as `\040`. */
export const mountPoints = (): string[] =>
  readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' ')[1] ?? '')
    .map((path) =>
      path.replace(/\\(\d{3})/g, (_match, octal: string) => String.fromCharCode(Number.parseInt(octal, 8))),
    );
