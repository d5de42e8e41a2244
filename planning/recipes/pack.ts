import { createHash, type Hash } from 'node:crypto';
import { constants, createReadStream, createWriteStream } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack, type Pack } from 'tar-stream';
import { AGENTS } from '../../domain/agents.ts';
import {
  compareEntriesByPath,
  canonicalArchiveListing,
  type ArchiveEntry,
} from '../../domain/image/archive.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { validateDocument } from '../input/validate-all.ts';
import { unitName } from '../../domain/machines/agent.ts';
import { takesZoneFlags } from '../../domain/machines/api-server.ts';
import { SERVER_UNITS } from '../../domain/machines/servers.ts';
import { hasEncryptionFlags } from '../../domain/pki/secrets-encryption.ts';
import { IMAGE_FEATURES, type ImageFeature, type Recipe } from '../../domain/recipe.ts';
import { cacheRoot, writableCacheFolder } from '../../toolchain/cache-folder.ts';
import { withoutRecipeCredentials } from '../input/credentials-in-files.ts';
import { apiServerCommandOfRecipe } from './api-server-command.ts';
import { FileHashes } from './hashes.ts';
import type { ArchiveSource } from './validate.ts';
import { readRecipe, type ReadRecipeOptions } from './read-recipe.ts';
import { collectRecipeFiles, type ToolResolver } from './sources.ts';
import { takesTokenIssuer } from '../../domain/machines/aws-roles.ts';
import { draftOf, writeAtomically } from '../../connections/atomic-write.ts';

export interface PackOptions {
  readonly resolveTool: ToolResolver;
  /** Optional features to include in the image. */
  readonly extras?: readonly ImageFeature[];
  /** Version of the Kubernetes tools. Default: the recipe's own, or else `DEFAULT_KUBERNETES_VERSION`. */
  readonly kubernetes?: string | undefined;
  /** Cache folder for packed archives. Default: zonewright's cache root. */
  readonly cache?: string;
}

export interface PackedRecipe {
  readonly recipe: Recipe;
  /** Optional features that the recipe offers but this image omits. */
  readonly lacks: readonly ImageFeature[];
  readonly encryptsSecrets: boolean;
  readonly supportsHardening: boolean;
  /** Whether the recipe's API server takes the issuer of its tokens from the join agent. */
  readonly supportsAwsRoles: boolean;
  /** The recipe's identity: a SHA-256 over the paths, modes and contents of all its files. */
  readonly digest: string;
  readonly archivePath: string;
  /** SHA-256 of the archive file. The builder machine verifies its download against it. */
  readonly archiveSha256: string;
  readonly bytes: number;
}

/**
 * Packs a recipe folder into an archive that is byte-identical regardless of date and user. Repacking an unchanged
 * folder only stats its files.
 *
 * @throws {InvalidInput} if the recipe is invalid
 */
export async function packRecipe(folder: string, options: PackOptions): Promise<PackedRecipe> {
  const cache = options.cache ?? cacheRoot();
  const { resolveTool, extras = [] } = options;
  const read = await readRecipe(folder, { toolNames: resolveTool.names, kubernetes: options.kubernetes });
  const { recipe: whole, kubernetes } = read;
  writableCacheFolder(join(cache, 'recipes'));
  const hashes = await FileHashes.open(cache);
  const recipe = withoutRecipeCredentials(
    withNodeLibraries(withExtras(whole, extras)),
    join(folder, 'recipe.yaml'),
  );
  const lacks = IMAGE_FEATURES.filter(
    (extra) => !extras.includes(extra) && whole.files.some((file) => file.for === extra),
  );
  const sources = await collectRecipeFiles(
    read.layers.map((layer) => withExtras(layer, extras)),
    { image: { architecture: recipe.architecture, kubernetes }, cache, hashes, resolveTool },
  );
  await mustHaveZoneUnits(join(folder, 'recipe.yaml'), recipe, sources);
  const entries = await listEntries(recipe, sources, hashes);
  const digest = createHash('sha256').update(canonicalArchiveListing(entries)).digest('hex');
  const archivePath = join(cache, 'recipes', `${digest}.tar.gz`);
  const packed = (await readPacked(archivePath, hashes)) ?? (await packTo(archivePath, entries));
  await hashes.save();
  const apiServerCommand = await apiServerCommandOfRecipe(sources);
  return {
    recipe,
    lacks,
    encryptsSecrets: hasEncryptionFlags(apiServerCommand),
    supportsHardening: takesZoneFlags(apiServerCommand),
    supportsAwsRoles: takesTokenIssuer(apiServerCommand),
    digest,
    archivePath,
    ...packed,
  };
}

/** Runs the checks of `packRecipe` that need neither tools nor downloads. @throws {InvalidInput} */
export async function checkRecipeOffline(
  folder: string,
  extras: readonly ImageFeature[],
  options: ReadRecipeOptions,
): Promise<Pick<PackedRecipe, 'recipe' | 'encryptsSecrets' | 'supportsHardening' | 'supportsAwsRoles'>> {
  const { recipe, layers, document } = await readRecipe(folder, options);
  const file = join(folder, 'recipe.yaml');
  const [, command] = await validateDocument(file, document, [
    () => withoutRecipeCredentials(recipe, file),
    async () => {
      const sources = await collectRecipeFiles(layers.map((layer) => withExtras(layer, extras)));
      await mustHaveZoneUnits(file, withExtras(recipe, extras), sources);
      return apiServerCommandOfRecipe(sources);
    },
  ]);
  return {
    recipe,
    encryptsSecrets: hasEncryptionFlags(command),
    supportsHardening: takesZoneFlags(command),
    supportsAwsRoles: takesTokenIssuer(command),
  };
}

/** Drops a recipe's files that belong to unselected optional features, so that they do not affect the digest. */
const withExtras = <T extends Pick<Recipe, 'files'>>(recipe: T, extras: readonly ImageFeature[]): T => ({
  ...recipe,
  files: recipe.files.flatMap(({ for: extra, ...file }) =>
    extra === undefined || extras.includes(extra) ? [file] : [],
  ),
});

/** Node does not start without libatomic, which Debian's images lack. */
function withNodeLibraries(recipe: Recipe): Recipe {
  if (!recipe.files.some(({ tool }) => tool === 'node')) return recipe;
  return { ...recipe, packages: [...new Set([...recipe.packages, 'libatomic1'])] };
}

async function listEntries(
  recipe: Recipe,
  sources: readonly ArchiveSource[],
  hashes: FileHashes,
): Promise<readonly ArchiveEntryWithContent[]> {
  const text = `${JSON.stringify(recipe, undefined, 2)}\n`;
  const entries = [textEntry('recipe.json', 0o644, text)];
  for (const { path, file, mode } of sources) {
    if (path.endsWith('/')) {
      entries.push(textEntry(path, mode, ''));
      continue;
    }
    const sha256 = await hashes.of(file);
    entries.push({ path, mode, bytes: (await stat(file)).size, sha256, content: { file } });
  }
  return entries.sort(compareEntriesByPath);
}

function textEntry(path: string, mode: number, text: string): ArchiveEntryWithContent {
  const sha256 = createHash('sha256').update(text).digest('hex');
  return { path, mode, bytes: Buffer.byteLength(text), sha256, content: { text } };
}

interface Packed {
  readonly archiveSha256: string;
  readonly bytes: number;
}

/** Path of an archive's metadata file. It is written last, so its presence means that the archive is complete. */
const sidecarOf = (archivePath: string): string => `${archivePath}.json`;

async function readPacked(archivePath: string, hashes: FileHashes): Promise<Packed | undefined> {
  try {
    const packed = JSON.parse(await readFile(sidecarOf(archivePath), 'utf8')) as Packed;
    return (await hashes.of(archivePath)) === packed.archiveSha256 ? packed : undefined;
  } catch {
    return undefined;
  }
}

async function packTo(archivePath: string, entries: readonly ArchiveEntryWithContent[]): Promise<Packed> {
  await mkdir(join(archivePath, '..'), { recursive: true });
  using draft = draftOf(archivePath);
  const { sha256, bytes } = await writeArchive(entries, draft.path);
  draft.commit();
  const packed: Packed = { archiveSha256: sha256, bytes };
  writeAtomically(sidecarOf(archivePath), JSON.stringify(packed));
  return packed;
}

export interface ArchiveEntryWithContent extends ArchiveEntry {
  readonly content: { readonly file: string } | { readonly text: string };
}

/**
 * Writes a reproducible tar.gz: entries keep the caller's order, and times, users and groups are zero. Streams the
 * data, so memory use is constant.
 *
 * @throws {ZonewrightError} if a file has changed since it was listed
 */
export async function writeArchive(
  entries: readonly ArchiveEntryWithContent[],
  to: string,
): Promise<{ sha256: string; bytes: number }> {
  const tar = pack();
  const hash = createHash('sha256');
  let bytes = 0;
  const counting = tapStream((chunk) => {
    hash.update(chunk);
    bytes += chunk.length;
  });
  // gzip level 1 shrinks executables nearly as much as level 6, in a third of the time.
  const written = pipeline(
    tar,
    createGzip({ level: 1, chunkSize: 1 << 20 }),
    counting,
    createWriteStream(to),
  );
  const filled = (async () => {
    for (const entry of entries) await writeEntry(tar, entry);
    tar.finalize();
  })().catch((error: unknown) => {
    tar.destroy(error as Error);
    throw error;
  });
  const [writing, filling] = await Promise.allSettled([written, filled]);
  // A failure to add an entry also destroys the pipeline, so report it first as the root cause.
  if (filling.status === 'rejected') throw filling.reason;
  if (writing.status === 'rejected') throw writing.reason;
  return { sha256: hash.digest('hex'), bytes };
}

async function writeEntry(
  tar: Pack,
  { path, mode, bytes, sha256, content }: ArchiveEntryWithContent,
): Promise<void> {
  const isFolder = path.endsWith('/');
  const header = {
    name: path,
    // tar-stream takes the type from these bits, and without them would replace a mode of 0000 with its default.
    mode: mode | (isFolder ? constants.S_IFDIR : constants.S_IFREG),
    size: bytes,
    mtime: new Date(0),
    uid: 0,
    gid: 0,
    uname: '',
    gname: '',
  };
  if (isFolder) return void tar.entry(header);
  const source =
    'text' in content ? Readable.from([Buffer.from(content.text)]) : createReadStream(content.file);
  const hash: Hash = createHash('sha256');
  try {
    await pipeline(
      source,
      tapStream((chunk) => hash.update(chunk)),
      tar.entry(header),
    );
  } catch (cause) {
    throw new ZonewrightError('Conflict', `Cannot pack "${path}": its size changed while it was packed`, {
      cause,
    });
  }
  if (hash.digest('hex') === sha256) return;
  throw new ZonewrightError('Conflict', `Cannot pack "${path}": it changed while it was packed`);
}

const tapStream = (onChunk: (chunk: Buffer) => void): Transform =>
  new Transform({
    transform(chunk: Buffer, _encoding, done) {
      onChunk(chunk);
      done(null, chunk);
    },
  });

/**
 * Rejects a zone recipe whose machines could not join, such as a copy of the recipe of 0.1.0. Missing units are not
 * added automatically, because they depend on packages and files that such a recipe also lacks.
 *
 * @param file the recipe's file, for the error
 * @throws {InvalidInput} listing the systemd units that a join starts but the image would lack
 */
async function mustHaveZoneUnits(
  file: string,
  { files }: Pick<Recipe, 'files'>,
  sources: readonly ArchiveSource[],
): Promise<void> {
  // Leave out the systemd units in the agents' bundle: they are only installed if an install script copies them.
  const own = sources
    .filter(({ path }) => !path.includes('/agents/units/'))
    .map(({ path }) => basename(path));
  const isZoneRecipe =
    files.some(({ tool }) => tool === 'zonewright-agents') && own.includes('kubelet.service');
  if (!isZoneRecipe) return;
  const scripts = sources.filter(({ path }) => path === 'install.sh' || path.startsWith('install.d/'));
  const script = (await Promise.all(scripts.map((each) => readFile(each.file, 'utf8')))).join('\n');
  // A script can do anything, so assume that it installs every unit that it mentions.
  const installsAgents = /agents\W*\/units/.test(script);
  const agents = Object.entries(AGENTS).flatMap(([name, agent]) =>
    installsAgents || 'onlyIfTold' in agent ? [] : [unitName(name, agent)],
  );
  // containerd's unit comes with its package.
  const servers = Object.values(SERVER_UNITS)
    .flat()
    .filter((unit) => unit !== 'containerd.service');
  const missing = [...servers, ...agents].filter((unit) => !own.includes(unit) && !script.includes(unit));
  if (missing.length === 0) return;
  const expected = `the list to include ${missing.join(', ')}, which machines start when they join a zone. Use the recipe "builtin:zone", or keep only your additions in a recipe with "extends: builtin:zone"`;
  const value = `${own.filter((name) => name.endsWith('.service')).length} units`;
  throw new InvalidInput(file, [{ path: 'units', value, expected }]);
}
