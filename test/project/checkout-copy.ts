import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';

export const CHECKOUT: string = join(import.meta.dirname, '../..');

/** Copies the files that a clone would have if all changes were committed. */
export function copyCheckout(target: string): void {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = execFileSync('git', args, { cwd: CHECKOUT, encoding: 'utf8' }).split('\0');
  for (const file of files) {
    if (file !== '' && existsSync(join(CHECKOUT, file))) cpSync(join(CHECKOUT, file), join(target, file));
  }
}

/** Runs `npm pack` in a copy of the checkout, and returns the path of the tarball. */
export function pack(copy: string, env: NodeJS.ProcessEnv): string {
  const name = execFileSync('npm', ['pack', '--silent'], { cwd: copy, env, encoding: 'utf8' });
  return join(copy, name.trim());
}
