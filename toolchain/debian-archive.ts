/**
 * Downloads and unpacks packages without root and without installing them. apt keeps its state in zonewright's cache, and
 * verifies the archive's signature as usual.
 */
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hash } from 'node:crypto';
import { cacheRoot } from './cache-folder.ts';
import { DebianError } from './debian.ts';
import { withLock } from './lock.ts';
import type { BuildContext } from './tool.ts';
import { ensureCacheFolder } from './cache.ts';

export const DEBIAN_SUITE = 'bookworm';

const MIRROR_VARIABLE = 'ZONEWRIGHT_DEBIAN_MIRROR';
const KEYRING = 'usr/share/keyrings/debian-archive-keyring.gpg';
const HOST_SOURCES = ['/etc/apt/sources.list.d/debian.sources', '/etc/apt/sources.list'];
/** Settings that are about the host's own packages. Its hooks also need root. */
const IGNORED_SETTINGS = [
  'APT::Default-Release',
  'APT::Update::Pre-Invoke',
  'APT::Update::Post-Invoke',
  'APT::Update::Post-Invoke-Success',
  'APT::Architectures',
];

/** The file with the host's apt sources, if the host runs `DEBIAN_SUITE` and gets its packages from a mirror. */
export function hostSourcesOfSuite(): string | undefined {
  const read = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
  if (!read('/etc/os-release').includes(`VERSION_CODENAME=${DEBIAN_SUITE}`)) return undefined;
  return HOST_SOURCES.find((file) => /^(deb|URIs:) /m.test(read(file)) && !/^deb cdrom:/m.test(read(file)));
}

/** Unpacks packages of `DEBIAN_SUITE` and all their dependencies into the folder `to`. */
export async function unpackDebianPackages(
  packages: readonly string[],
  to: string,
  context: BuildContext,
): Promise<void> {
  const hostSources = configuredDebianMirror() === undefined ? hostSourcesOfSuite() : undefined;
  await unpackPackages(packages, to, context, hostSources ?? (await writeDebianSources(context)));
}

/** The URL of a mirror of Debian's archive. Its security updates are at the same URL, followed by `-security`. */
export function configuredDebianMirror(): string | undefined {
  const url = process.env[MIRROR_VARIABLE];
  if (url && !/^(https?|file):\S+$/.test(url))
    throw new DebianError(`${MIRROR_VARIABLE} is "${url}"; expected the URL of a Debian mirror`);
  return url?.replace(/\/+$/, '') || undefined;
}

/**
 * Returns the start of a line of apt sources for Debian's archive. It also works on another distribution, such as
 * Ubuntu, whose own archive has Debian's keys, and debootstrap with its default mirror.
 */
export async function debianArchive(context: BuildContext): Promise<string> {
  const configured = configuredDebianMirror();
  const folder = join(cacheRoot(), 'apt/bootstrap');
  const make = (partial: string): Promise<void> =>
    unpackPackages(['debian-archive-keyring', 'debootstrap'], partial, context);
  await ensureCacheFolder(folder, { make, onWait: () => {}, signal: context.signal });
  const mirror =
    configured ??
    /^DEF_MIRROR="(\S+)"$/m.exec(readFileSync(join(folder, 'usr/sbin/debootstrap'), 'utf8'))?.[1];
  if (mirror === undefined)
    throw new DebianError(`debootstrap names no default mirror; set ${MIRROR_VARIABLE}`);
  return `deb [signed-by=${join(folder, KEYRING)}] ${mirror}`;
}

/** Writes apt sources for `DEBIAN_SUITE`, and returns the file. */
export async function writeDebianSources(context: BuildContext): Promise<string> {
  const archive = await debianArchive(context);
  const sources = `${archive} ${DEBIAN_SUITE} main\n${archive}-security ${DEBIAN_SUITE}-security main\n`;
  const file = join(cacheRoot(), 'apt', `debian-${hash('sha256', sources).slice(0, 12)}.list`);
  // Another process may be reading the file.
  if (!existsSync(file)) writeFileSync(file, sources);
  return file;
}

/**
 * Unpacks packages and all their dependencies into the folder `to`.
 *
 * @param sources a file of apt sources; default: all of the host's
 * @throws {DebianError} if the host has no apt-get
 */
export async function unpackPackages(
  packages: readonly string[],
  to: string,
  context: BuildContext,
  sources?: string,
): Promise<void> {
  if (!existsSync('/usr/bin/apt-get'))
    throw new DebianError(`this computer has no apt-get to download ${packages.join(' ')}`);
  const state = join(cacheRoot(), 'apt', sources === undefined ? 'host' : DEBIAN_SUITE);
  const archives = join(state, 'archives');
  const unpack = async (): Promise<void> => {
    rmSync(archives, { recursive: true, force: true });
    for (const folder of [to, join(archives, 'partial'), join(state, 'lists/partial')])
      mkdirSync(folder, { recursive: true });
    const options = ['--yes', '--config-file', writeAptSettings(state, sources)];
    const message = `unpacking ${packages.join(', ')}`;
    await context.run('apt-get', [...options, 'update'], { message });
    await context.run('apt-get', [
      ...options,
      'install',
      '--download-only',
      '--no-install-recommends',
      ...packages,
    ]);
    for (const file of globSync('*.deb', { cwd: archives }))
      await context.run('dpkg-deb', ['--extract', join(archives, file), to]);
    rmSync(archives, { recursive: true });
  };
  await withLock(`${state}.lock`, unpack, { signal: context.signal });
}

/** The host's other settings, such as its proxy, still apply. */
function writeAptSettings(state: string, sources: string | undefined): string {
  const file = join(state, 'apt.conf');
  const status = join(state, 'status');
  const none = '/dev/null';
  const settings = {
    'Dir::State': state,
    'Dir::State::status': status,
    'Dir::Cache': state,
    'Dir::Cache::pkgcache': 'pkgcache.bin',
    'Dir::Etc::Preferences': none,
    'Dir::Etc::PreferencesParts': none,
    'Acquire::Languages': 'none',
    'Acquire::Retries': '3',
    // Root's apt would switch to a user that cannot read the cache.
    'APT::Sandbox::User': 'root',
    ...(sources !== undefined && { 'Dir::Etc::SourceList': sources, 'Dir::Etc::SourceParts': none }),
  };
  const lines = [
    ...IGNORED_SETTINGS.map((name) => `#clear ${name};\n`),
    ...Object.entries(settings).map(([name, value]) => `${name} "${value}";\n`),
  ];
  writeFileSync(status, '');
  writeFileSync(file, lines.join(''));
  return file;
}
