/** A user's copy of an earlier release's zone recipe must have the units that machines need today, or be refused. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { packRecipe } from '../../planning/recipes/pack.ts';

const ROOT = join(import.meta.dirname, '../..');
const home = mkdtempSync(join(tmpdir(), 'zonewright-released-recipe-'));
after(() => rmSync(home, { recursive: true }));
writeFileSync(join(home, 'tool'), 'a tool');

/** The release's `recipe.yaml` among today's files; a unit that no longer exists is empty. */
function packCopyOf(release: string, install?: string) {
  const folder = mkdtempSync(join(home, 'recipe-'));
  cpSync(join(ROOT, 'examples/images/zone'), folder, { recursive: true });
  const sample = join(
    ROOT,
    'test/fixtures/releases',
    release,
    'files/recipe/examples-images-zone-recipe.yaml',
  );
  const text = readFileSync(sample, 'utf8');
  writeFileSync(join(folder, 'recipe.yaml'), text);
  for (const [unit] of text.matchAll(/units\/[\w-]+\.service/g))
    if (!existsSync(join(folder, unit))) writeFileSync(join(folder, unit), '');
  if (install !== undefined) writeFileSync(join(folder, 'install.sh'), install);
  return packRecipe(folder, { resolveTool: async () => join(home, 'tool'), cache: join(home, 'cache') });
}

test('the recipe of 0.1.0 is refused with the missing units and the fix', async () => {
  // The install script of 0.1.0 does not install the units that come with the agents.
  await assert.rejects(
    packCopyOf('0.1.0', '#!/bin/sh\nsystemd-sysusers\n'),
    /recipe\.yaml[^]*zonewright-egress\.service, zonewright-ssh\.service.*zonewright-names\.service.*"builtin:zone"/,
  );
});

test('the recipe of 0.2.0 packs', async () => {
  assert.equal((await packCopyOf('0.2.0')).recipe.name, 'zone');
});
