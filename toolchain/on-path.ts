/** Finds programs on PATH. */
import { accessSync, constants } from 'node:fs';
import { delimiter, isAbsolute, join } from 'node:path';
import { runCommand } from './run.ts';
import type { PathProbe } from './tool.ts';

/** Every executable of this name, in the order of PATH. */
export const executablesOnPath = (command: string): string[] =>
  (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((folder) => isAbsolute(folder))
    .map((folder) => join(folder, command))
    .filter(isExecutable);

/** The first program on PATH whose version the probe accepts. */
export async function findAcceptedProgramOnPath(
  probe: PathProbe,
): Promise<{ path: string; version: string } | undefined> {
  for (const path of executablesOnPath(probe.command)) {
    const version = await runCommand(path, probe.args).then(
      (output) => probe.pattern.exec(output)?.[1],
      () => undefined, // a command that cannot print its version is not the right one
    );
    if (version !== undefined && probe.accepts(version)) return { path, version };
  }
  return undefined;
}

/** Returns a predicate that accepts versions equal to or newer than `minimum`. */
export const versionAtLeast =
  (minimum: string) =>
  (version: string): boolean =>
    version.localeCompare(minimum, 'en', { numeric: true }) >= 0;

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
