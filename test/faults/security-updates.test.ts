/** Bakes on sandbox machines, whose apt finds a newer version of an installed package. The tests build on each other. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { stringify } from 'yaml';
import type { BakeResult } from '../../domain/image/bake.ts';
import { writeAptArchive } from '../machine/apt-archive.ts';
import { good } from '../system/cli.ts';
import { sharedSandbox } from '../zone/shared-zone.ts';
import { deadlineMs } from '../waiting.ts';

const FIXED = '999-1+deb12u1';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-security-'));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

/** Writes a recipe whose apt knows only the archive in the recipe. */
function writeRecipe(): void {
  write('archive/sources.list', 'deb [trusted=yes] file:/srv/archive ./\n');
  const files = [
    { to: '/srv/archive', path: 'archive' },
    { to: '/etc/apt/apt.conf.d/99archive', path: 'apt.conf' },
  ];
  const commands = [{ run: 'dpkg-query --show less' }];
  write('recipe.yaml', stringify({ name: 'patched', instanceType: 't3.small', files, test: { commands } }));
}

suite('security updates', { timeout: deadlineMs(900) }, () => {
  const images: string[] = [];
  before(async () => {
    await sharedSandbox();
    // The sandbox's source image has this package.
    writeAptArchive(join(folder, 'archive'), 'less', FIXED);
    // The comment makes the content new, even in a sandbox that has run this file before.
    const sources = 'Dir::Etc::SourceList "/srv/archive/sources.list";\nDir::Etc::SourceParts "/dev/null";';
    write('apt.conf', `// ${randomUUID()}\n${sources}\n`);
    writeRecipe();
  });
  after(async () => {
    if (images.length > 0) await good('image', 'rm', ...images, '--yes');
    rmSync(folder, { recursive: true });
  });

  /** Bakes the recipe. `version` is that of the package on the machine that was booted from the new image. */
  async function bake(...options: string[]) {
    const { stdout, stderr } = await good('image', 'bake', folder, '--log', '--json', ...options);
    const { result } = JSON.parse(stdout) as { result: BakeResult };
    if (!result.adopted) images.push(result.imageId);
    return { ...result, version: /\| less\t(\S+)/.exec(stderr)?.[1] };
  }

  test('are not applied by default', async () => {
    assert.match((await bake()).version ?? '', /^5\d\d-/);
  });

  test('upgrade a package on request, although the same content is already baked', async () => {
    assert.partialDeepStrictEqual(await bake('--security-updates'), { adopted: false, version: FIXED });
  });

  test('are in the image that later requests get', async () => {
    assert.partialDeepStrictEqual(await bake(), { adopted: true, imageId: images[1] });
    const { stdout } = await good('image', 'bake', folder, '--security-updates', '--plan');
    assert.match(stdout, /none yet: the image would be baked/);
  });
});
