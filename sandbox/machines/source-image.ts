/** Builds the layer of the sandbox's source AMI from Debian's base system. */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import {
  chmod,
  mkdir,
  readFile,
  readdir,
  rename,
  rm,
  symlink,
  writeFile,
  mkdtempDisposable,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { runHostCommand } from '../network/commands.ts';
import { MachineError } from './errors.ts';
import { SOURCE_IMAGE_LINKS, type ImageFile } from './source-image-files.ts';

/** Part of the cache key, along with the files and links. Increase it when `buildSourceImage` changes. */
const VERSION = 1;

/** Units that Debian's packages enable by default. An image recipe enables them itself if it needs them. */
const DISABLED_UNITS: readonly string[] = ['containerd.service', 'haproxy.service'];

export interface SourceImageOptions {
  /** Files that are added to the base system or replace files in it. */
  readonly files: readonly ImageFile[];
  /** A pristine mmdebstrap archive. */
  readonly baseRootTar: string;
}

/**
 * Returns the cached source image, building it on first use. The folder is named by a hash of its inputs. It is built under
 * a temporary name and renamed, so it is complete if it exists, even with concurrent builds.
 */
export async function obtainSourceImage(
  options: SourceImageOptions & { readonly cache: string },
): Promise<string> {
  const parent = join(options.cache, 'source-image');
  const folder = join(parent, await sourceImageHash(options));
  if (existsSync(folder)) return folder;
  await mkdir(parent, { recursive: true });
  await using fresh = await mkdtempDisposable(join(parent, '.building-'));
  try {
    await buildSourceImage({ ...options, folder: join(fresh.path, 'root') });
    await rename(join(fresh.path, 'root'), folder);
  } catch (error) {
    // A concurrent build finished first and produced the same image.
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

/** Unpacks the base system into a new folder and applies the sandbox's changes to it. */
async function buildSourceImage(options: SourceImageOptions & { readonly folder: string }): Promise<void> {
  const { baseRootTar, folder } = options;
  await mkdir(folder, { mode: 0o755 });
  await runHostCommand('tar', [
    '-xf',
    baseRootTar,
    '-C',
    folder,
    '--numeric-owner',
    '--xattrs',
    '--xattrs-include=*',
  ]);
  for (const file of options.files) await putFile(folder, file.path, file.text, file.mode);
  for (const [path, target] of Object.entries(SOURCE_IMAGE_LINKS)) await putLink(folder, path, target);
  for (const unit of DISABLED_UNITS)
    await rm(join(folder, 'etc/systemd/system/multi-user.target.wants', unit), { force: true });
  await patchDmiLookup(folder);
  await removeHostSpecificFiles(folder);
}

async function sourceImageHash(options: SourceImageOptions): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(options.baseRootTar, { highWaterMark: 1 << 20 }), hash, { end: false });
  const recipe = [VERSION, options.files, SOURCE_IMAGE_LINKS, DISABLED_UNITS];
  hash.update(JSON.stringify(recipe));
  return hash.digest('hex').slice(0, 16);
}

async function putFile(folder: string, path: string, text: string, mode: number): Promise<void> {
  const target = join(folder, path);
  await mkdir(dirname(target), { recursive: true });
  // Remove first: the base system may have a symlink here that points outside the folder.
  await rm(target, { force: true });
  await writeFile(target, text);
  await chmod(target, mode);
}

async function putLink(folder: string, path: string, target: string): Promise<void> {
  await mkdir(dirname(join(folder, path)), { recursive: true });
  await rm(join(folder, path), { force: true });
  await symlink(target, join(folder, path));
}

/** cloud-init skips DMI lookups in a container. Patches it to call the image's `dmidecode` stub instead. */
async function patchDmiLookup(folder: string): Promise<void> {
  const path = join(folder, 'usr/lib/python3/dist-packages/cloudinit/dmi.py');
  const text = await readFile(path, 'utf8');
  const changed = text.replace(
    /( +)if is_container\(\):\n +return None\n/,
    '$1if is_container():\n$1    return _call_dmidecode(key, "/usr/local/sbin/dmidecode")\n',
  );
  if (changed === text) {
    throw new MachineError(
      `Cannot patch cloud-init's DMI lookup in "${path}": the is_container() check was not found`,
    );
  }
  await writeFile(path, changed);
  await compilePython(folder, path);
}

/** Precompiles the patched file. Otherwise every machine would compile it on every boot. */
async function compilePython(folder: string, path: string): Promise<void> {
  await runHostCommand('chroot', [folder, 'python3', '-m', 'py_compile', path.slice(folder.length)]);
}

/** Removes files that must be unique per machine or that come from the host that built the archive. */
async function removeHostSpecificFiles(folder: string): Promise<void> {
  const ssh = join(folder, 'etc/ssh');
  const keys = existsSync(ssh) ? (await readdir(ssh)).filter((name) => name.startsWith('ssh_host_')) : [];
  const stale = [
    ...keys.map((name) => `etc/ssh/${name}`),
    'var/lib/dbus/machine-id',
    'var/lib/systemd/random-seed',
    'var/lib/cloud',
  ];
  for (const path of stale) await rm(join(folder, path), { recursive: true, force: true });
  for (const name of await readdir(join(folder, 'dev')))
    await rm(join(folder, 'dev', name), { recursive: true, force: true });
}
