/** Shared by the tests that run the commands of a page in `docs/`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';
import { copyCheckout, pack, WITHOUT_NPM_SCRIPT } from '../project/checkout-copy.ts';

const ROOT = join(import.meta.dirname, '../..');

export interface GuideCommand {
  readonly command: string;
  /** The output lines that the page shows below the command. */
  readonly shown: readonly string[];
}

/**
 * Returns the `$` lines of a page, in order.
 *
 * @param replacements example values on the page, and the values to use instead
 */
export function readGuide(page: string, replacements: Readonly<Record<string, string>> = {}): GuideCommand[] {
  let text = readFileSync(join(ROOT, 'docs', page), 'utf8');
  for (const [example, value] of Object.entries(replacements)) text = text.replaceAll(example, value);
  return Array.from(text.matchAll(/^\$ (.+)\n((?:(?!\$ |```).*\n)*)/gm), ([, command = '', output = '']) => ({
    command,
    shown: output.split('\n').filter((line) => line !== ''),
  }));
}

/** Puts `zonewright`, `kubectl` and `helm` into `folder/bin`, and returns a PATH that starts with that folder. */
export async function installCommands(folder: string): Promise<string> {
  const bin = join(folder, 'bin');
  mkdirSync(bin);
  const launcher = `#!/bin/sh\nexec '${process.execPath}' '${join(ROOT, 'clients/cli/main.ts')}' "$@"\n`;
  writeFileSync(join(bin, 'zonewright'), launcher, { mode: 0o755 });
  symlinkSync(await obtainToolByName('kubectl'), join(bin, 'kubectl'));
  symlinkSync(await obtainToolByName('helm'), join(bin, 'helm'));
  return bin + delimiter + process.env['PATH'];
}

/** Replaces the `zonewright` of `installCommands` with the package, which npm installs with its dependencies. */
export function useInstalledPackage(folder: string): void {
  const source = join(folder, 'source');
  copyCheckout(source);
  rmSync(join(folder, 'bin/zonewright'));
  const env = WITHOUT_NPM_SCRIPT;
  symlinkSync(join(ROOT, 'node_modules'), join(source, 'node_modules'));
  execFileSync('npm', ['install', '--global', '--prefix', folder, pack(source, env)], { cwd: folder, env });
  rmSync(source, { recursive: true });
}
