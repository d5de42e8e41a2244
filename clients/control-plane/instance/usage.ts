/** How full the machine's memory and disks are. */
import { statfsSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import type { MachineUsage } from '../../../domain/control-plane/results.ts';

const percentUsed = (free: number, total: number): number => Math.round(100 * (1 - free / total));

function diskPercent(path: string): number {
  const { bavail, blocks } = statfsSync(path);
  return percentUsed(bavail, blocks);
}

export const readUsage = (): MachineUsage => ({
  memoryPercent: percentUsed(freemem(), totalmem()),
  rootVolumePercent: diskPercent('/'),
  dataVolumePercent: diskPercent('/srv/data'),
});
