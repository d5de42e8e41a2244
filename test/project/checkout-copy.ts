import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join, relative } from 'node:path';

export const CHECKOUT: string = join(import.meta.dirname, '../..');

/** The environment without the variables of the npm script that started the tests, which point to the checkout. */
export const WITHOUT_NPM_SCRIPT: NodeJS.ProcessEnv = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^npm_(package|lifecycle|config_(local_)?prefix)/.test(name),
  ),
);

/** What `.gitignore` lists, and git's own folder. A downloaded copy has no repository to ask. */
const IGNORED = /^(\.git|dist|test-results|secrets)$|(^|\/)(node_modules|\.zonewright|\.env|[^/]*\.log)$/;

/** Copies the files that a clone would have if all changes were committed. */
export function copyCheckout(target: string, checkout: string = CHECKOUT): void {
  cpSync(checkout, target, { recursive: true, filter: (path) => !IGNORED.test(relative(checkout, path)) });
}

/** Runs `npm pack` in a copy of the checkout, and returns the path of the tarball. */
export function pack(copy: string, env: NodeJS.ProcessEnv): string {
  const name = execFileSync('npm', ['pack', '--silent'], { cwd: copy, env, encoding: 'utf8' });
  return join(copy, name.trim());
}
