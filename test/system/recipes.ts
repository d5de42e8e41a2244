/** Small recipes for tests to bake: one file and a boot test, without packages or tools. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';

export interface SmallRecipe {
  readonly name: string;
  /** Content of the file. It makes the recipe's digest unique, and the boot test expects it. */
  readonly text: string;
  /** Lines of `install.sh`. */
  readonly install?: string;
}

/** Writes the recipe and returns its folder, a new one each time. */
export function writeRecipe({ name, text, install }: SmallRecipe): string {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-system-recipe-'));
  writeFileSync(join(folder, 'text'), `${text}\n`);
  if (install !== undefined) writeFileSync(join(folder, 'install.sh'), `#!/bin/sh\n${install}\n`);
  const recipe = {
    name,
    instanceType: 't3.small',
    files: [{ to: '/etc/zonewright-text', path: 'text' }],
    ...(install === undefined ? {} : { install: 'install.sh' }),
    test: { commands: [{ run: 'cat /etc/zonewright-text', expect: text }] },
  };
  writeFileSync(join(folder, 'recipe.yaml'), stringify(recipe));
  return folder;
}
