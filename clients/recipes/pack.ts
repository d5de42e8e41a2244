import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { byPath, canonicalListing } from '../../domain/archive.ts';
import { EXTRAS, type Extra, type Recipe } from '../../domain/recipe.ts';
import { cacheRoot, writableCacheFolder } from '../../toolchain/cache-folder.ts';
import { recipeForBuilder } from '../credentials-in-files.ts';
import { FileHashes } from './hashes.ts';
import type { ArchiveSource } from './possible.ts';
import { readRecipe } from './read-recipe.ts';
import { collectSources, type ToolResolver } from './sources.ts';
import { writeArchive, type EntryToWrite } from './write-archive.ts';
import { mustHaveZoneUnits } from './zone-units.ts';

export interface PackOptions {
  readonly resolveTool: ToolResolver;
  /** What the image is to have besides what every image has. */
  readonly extras?: readonly Extra[];
  /** Version of the Kubernetes tools. Default: the recipe's own, or else `DEFAULT_KUBERNETES`. */
  readonly kubernetes?: string | undefined;
  /** Folder of archives that were packed before; default: where all caches are. */
  readonly cache?: string;
}

export interface PackedRecipe {
  readonly recipe: Recipe;
  /** What the folder has for some zones, and the image will not have. */
  readonly lacks: readonly Extra[];
  /** SHA-256 over the listing of paths, modes and contents: the identity of the recipe. */
  readonly digest: string;
  readonly archivePath: string;
  /** SHA-256 of the archive's bytes, which the machine checks. */
  readonly archiveSha256: string;
  readonly bytes: number;
}

/**
 * Packs a recipe folder. The same folder gives the same bytes, on any day and for any user; packed once, it costs
 * only a look at its files.
 *
 * @throws {InvalidInput} naming what is wrong in the folder: path, value, expectation
 */
export async function packRecipe(folder: string, options: PackOptions): Promise<PackedRecipe> {
  const cache = options.cache ?? cacheRoot();
  const { resolveTool, extras = [] } = options;
  const read = await readRecipe(folder, { toolNames: resolveTool.names, kubernetes: options.kubernetes });
  const { recipe: whole, kubernetes } = read;
  writableCacheFolder(join(cache, 'recipes'));
  const hashes = await FileHashes.open(cache);
  const recipe = recipeForBuilder(withExtras(whole, extras), join(folder, 'recipe.yaml'));
  const lacks = EXTRAS.filter(
    (extra) => !extras.includes(extra) && whole.files.some((file) => file.for === extra),
  );
  const sources = await collectSources(
    read.layers.map((layer) => withExtras(layer, extras)),
    { image: { architecture: recipe.architecture, kubernetes }, cache, hashes, resolveTool },
  );
  await mustHaveZoneUnits(join(folder, 'recipe.yaml'), recipe, sources);
  const entries = await listEntries(recipe, sources, hashes);
  const digest = createHash('sha256').update(canonicalListing(entries)).digest('hex');
  const archivePath = join(cache, 'recipes', `${digest}.tar.gz`);
  const packed = (await readPacked(archivePath, hashes)) ?? (await packTo(archivePath, entries));
  await hashes.save();
  return { recipe, lacks, digest, archivePath, ...packed };
}

/** Images that differ in nothing are the same recipe, whatever else others could have. */
const withExtras = <T extends Pick<Recipe, 'files'>>(recipe: T, extras: readonly Extra[]): T => ({
  ...recipe,
  files: recipe.files.flatMap(({ for: extra, ...file }) =>
    extra === undefined || extras.includes(extra) ? [file] : [],
  ),
});

async function listEntries(
  recipe: Recipe,
  sources: readonly ArchiveSource[],
  hashes: FileHashes,
): Promise<readonly EntryToWrite[]> {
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
  return entries.sort(byPath);
}

function textEntry(path: string, mode: number, text: string): EntryToWrite {
  const sha256 = createHash('sha256').update(text).digest('hex');
  return { path, mode, bytes: Buffer.byteLength(text), sha256, content: { text } };
}

interface Packed {
  readonly archiveSha256: string;
  readonly bytes: number;
}

/** The sidecar is written after the archive, so where it is, the archive is whole. */
const sidecarOf = (archivePath: string): string => `${archivePath}.json`;

async function readPacked(archivePath: string, hashes: FileHashes): Promise<Packed | undefined> {
  try {
    const packed = JSON.parse(await readFile(sidecarOf(archivePath), 'utf8')) as Packed;
    return (await hashes.of(archivePath)) === packed.archiveSha256 ? packed : undefined;
  } catch {
    return undefined;
  }
}

async function packTo(archivePath: string, entries: readonly EntryToWrite[]): Promise<Packed> {
  await mkdir(join(archivePath, '..'), { recursive: true });
  const partial = `${archivePath}.${randomUUID()}.partial`;
  try {
    const { sha256, bytes } = await writeArchive(entries, partial);
    await rename(partial, archivePath);
    const packed: Packed = { archiveSha256: sha256, bytes };
    await writeFile(`${partial}.json`, JSON.stringify(packed));
    await rename(`${partial}.json`, sidecarOf(archivePath));
    return packed;
  } finally {
    await rm(partial, { force: true });
  }
}
