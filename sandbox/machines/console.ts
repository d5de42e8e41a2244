/** Reads a machine's console output since its last boot. */
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { MachineDisk } from './disk.ts';

/** EC2 keeps only the last 64 KiB of console output. */
const CONSOLE_BYTES = 64 * 1024;

/** Returns the tail of the console log, or an empty string before the first boot. */
export async function readConsole(disk: MachineDisk): Promise<string> {
  if (!existsSync(disk.console)) return '';
  await using file = await open(disk.console);
  const { size } = await file.stat();
  const start = Math.max(0, size - CONSOLE_BYTES);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(size - start), 0, size - start, start);
  return buffer.toString('utf8', 0, bytesRead);
}
