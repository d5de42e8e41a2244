/** Writes a Debian package and the index of an apt archive that has only this package. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** @returns the path of the package, whose one file, `/opt/<name>/version`, holds its version */
export function writeAptArchive(folder: string, name: string, version: string): string {
  const content = join(folder, 'content');
  const deb = join(folder, `${name}.deb`);
  const control = `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: none\nDescription: a test\n`;
  for (const path of ['DEBIAN', `opt/${name}`])
    mkdirSync(join(content, path), { recursive: true, mode: 0o755 });
  writeFileSync(join(content, 'DEBIAN/control'), control);
  writeFileSync(join(content, `opt/${name}/version`), version);
  execFileSync('dpkg-deb', ['--root-owner-group', '--build', content, deb]);
  rmSync(content, { recursive: true });
  const bytes = readFileSync(deb);
  const location = `Filename: ./${name}.deb\nSize: ${bytes.length}\nSHA256: ${hash('sha256', bytes)}\n`;
  writeFileSync(join(folder, 'Packages'), control + location);
  return deb;
}
