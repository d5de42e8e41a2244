/** Bakes on sandbox machines, whose apt finds a newer version of an installed package. The tests build on each other. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash, randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { stringify } from 'yaml';
import type { BakeResult } from '../../domain/image/bake.ts';
import { good, run } from '../system/cli.ts';
import { sharedSandbox } from '../zone/shared-zone.ts';

const FIXED = '999-1+deb12u1';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-security-'));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

/** Writes an apt archive with a new version of `less`, which the sandbox's source image has. */
function writeArchive(): void {
  const control = `Package: less\nVersion: ${FIXED}\nArchitecture: all\nMaintainer: none\nDescription: a fix\n`;
  write('package/DEBIAN/control', control);
  mkdirSync(join(folder, 'archive'));
  execFileSync('dpkg-deb', ['--root-owner-group', '--build', 'package', 'archive/less.deb'], { cwd: folder });
  const deb = readFileSync(join(folder, 'archive/less.deb'));
  write(
    'archive/Packages',
    `${control}Filename: ./less.deb\nSize: ${deb.length}\nSHA256: ${hash('sha256', deb)}\n`,
  );
}

/** @param archive where the builder's apt looks for packages, instead of Debian's archive */
function writeRecipe(archive = '/srv/archive'): void {
  write('archive/sources.list', `deb [trusted=yes] file:${archive} ./\n`);
  const files = [
    { to: '/srv/archive', path: 'archive' },
    { to: '/etc/apt/apt.conf.d/99archive', path: 'apt.conf' },
  ];
  const commands = [{ run: 'dpkg-query --show less' }];
  write('recipe.yaml', stringify({ name: 'patched', instanceType: 't3.small', files, test: { commands } }));
}

suite('security updates', { timeout: 900_000 }, () => {
  const images: string[] = [];
  before(async () => {
    await sharedSandbox();
    writeArchive();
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

  test('fail the bake if apt cannot read an archive', async () => {
    writeRecipe('/srv/missing');
    const { code, stderr } = await run(
      'image',
      'bake',
      folder,
      '--security-updates',
      '--on-failure',
      'roll-back',
    );
    assert.equal(code, 1);
    assert.match(stderr, /apt-get update/);
  });
});
