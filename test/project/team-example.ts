import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CHECKOUT } from './checkout-copy.ts';

/** Copies the example out of a project's installed package, as the manual says, and returns its folder. */
export function copyTeamExample(project: string): string {
  const folder = join(project, 'team-workflow');
  cpSync(join(project, 'node_modules/zonewright/examples/team-workflow'), folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}\n');
  for (const name of ['@temporalio/testing', '@types/node']) {
    const link = join(folder, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(CHECKOUT, 'node_modules', name), link);
  }
  return folder;
}
