import { realpath, stat } from 'node:fs/promises';
import { basename, join, sep } from 'node:path';
import { InvalidInput } from '../../domain/errors.ts';
import type { Recipe, RecipeFile, RecipeSources } from '../../domain/recipe.ts';
import { together } from '../../domain/together.ts';
import { entriesOf } from './file-tree.ts';
import type { FileHashes } from './hashes.ts';
import { impossible, mustBeRunnable, type ArchiveSource } from './possible.ts';
import { fetchRemoteFile } from './remote-file.ts';

/** The image that a tool goes into. */
export interface ImageTarget {
  readonly architecture: Recipe['architecture'];
  readonly kubernetes: string;
}

/** Gives the path of a tool's file or folder: for an image, or for this computer if none is given. */
export type ToolResolver = ((name: string, image?: ImageTarget) => Promise<string>) & {
  readonly names?: () => Promise<readonly string[]>;
};

/** What a recipe takes from one folder. */
export interface RecipeLayer extends Pick<Recipe, 'files' | 'units' | 'install'> {
  readonly folder: string;
}

export interface SourceOptions {
  readonly image: ImageTarget;
  readonly cache: string;
  readonly hashes: FileHashes;
  readonly resolveTool: ToolResolver;
}

const RUN_INSTALL_SCRIPTS = join(import.meta.dirname, 'run-install-scripts.sh');

/**
 * Looks up what a recipe takes from its folder and what tools it names. Fetches nothing.
 *
 * @throws {InvalidInput} naming everything that is missing or leaves the folder
 */
export async function checkSources(
  { files, units, install }: RecipeSources,
  folder: string,
  toolNames: ToolResolver['names'],
): Promise<void> {
  const inside = (path: string, where: string, only?: 'file') => async (): Promise<void> => {
    await inFolder(folder, path, where, only);
  };
  await together(folder, [
    ...files.flatMap((file, at) => {
      if (file?.path !== undefined) return [inside(file.path, `files[${at}].path`)];
      return file?.tool === undefined
        ? []
        : [() => mustBeTool(file.tool ?? '', `files[${at}].tool`, toolNames)];
    }),
    ...units.flatMap((unit, at) => (unit ? [inside(unit.path, `units[${at}].path`, 'file')] : [])),
    ...(install === undefined ? [] : [inside(install, 'install', 'file')]),
  ]);
}

/**
 * Every file that a recipe puts into its archive, but for `recipe.json`.
 *
 * @throws {InvalidInput} naming what cannot be had, put in its place or run
 */
export async function collectSources(
  layers: readonly RecipeLayer[],
  options: SourceOptions,
): Promise<readonly ArchiveSource[]> {
  const hasSeveralScripts = layers.filter(({ install }) => install !== undefined).length > 1;
  let sources: readonly ArchiveSource[] = hasSeveralScripts
    ? [{ path: 'install.sh', file: RUN_INSTALL_SCRIPTS, mode: 0o755 }]
    : [];
  for (const [at, layer] of layers.entries()) {
    const own = await sourcesOf(layer, hasSeveralScripts ? `install.d/${at}` : 'install.sh', options);
    // An extension can also replace one file of a built-in folder.
    const paths = new Set(own.map(({ path }) => path));
    sources = [...sources.filter(({ path }) => !paths.has(path)), ...own];
    const issues = await impossible(sources);
    if (issues.length > 0) throw new InvalidInput(join(layer.folder, 'recipe.yaml'), issues);
  }
  return sources;
}

async function sourcesOf(
  { folder, files, units, install }: RecipeLayer,
  installPath: string,
  options: SourceOptions,
): Promise<readonly ArchiveSource[]> {
  const sources = await together(join(folder, 'recipe.yaml'), [
    ...files.map((file, at) => async () => {
      const from = await locate(file, `files[${at}]`, folder, options);
      const entries = await entriesOf(from, file, `files[${at}]`);
      // Tools and downloads are pinned, so the user could not correct them.
      if (file.path !== undefined) await mustBeRunnable(entries, `files[${at}].path`);
      return entries;
    }),
    ...units.map(({ path }, at) => async () => {
      const file = await inFolder(folder, path, `units[${at}].path`);
      return [{ path: `units/${basename(path)}`, file, mode: 0o644 }];
    }),
    ...(install === undefined ? [] : [install]).map((path) => async () => {
      const file = await inFolder(folder, path, 'install');
      return [{ path: installPath, file, mode: 0o755 }];
    }),
  ]);
  return sources.flat();
}

async function locate(
  file: RecipeFile,
  where: string,
  folder: string,
  options: SourceOptions,
): Promise<string> {
  if (file.path !== undefined) return inFolder(folder, file.path, `${where}.path`);
  if (file.url !== undefined) return fetchRemoteFile(file.url, file.sha256 ?? '', options, where);
  return options.resolveTool(file.tool ?? '', options.image);
}

async function mustBeTool(name: string, path: string, toolNames: ToolResolver['names']): Promise<void> {
  const names = await toolNames?.();
  if (names !== undefined && !names.includes(name))
    throw new InvalidInput('recipe', [{ path, value: name, expected: `one of ${names.join(', ')}` }]);
}

/** Follows symbolic links, and holds what they lead to inside the folder. */
async function inFolder(folder: string, path: string, where: string, only?: 'file'): Promise<string> {
  const refuse = (expected: string, cause?: unknown): never => {
    throw new InvalidInput(join(folder, 'recipe.yaml'), [{ path: where, value: path, expected }], { cause });
  };
  const root = await realpath(folder);
  const real = await realpath(join(folder, path)).catch((cause: unknown) =>
    refuse(`a ${only ?? 'file or folder'} that exists`, cause),
  );
  if (!real.startsWith(root + sep)) return refuse('a path that stays inside the recipe folder');
  const found = await stat(real);
  if (found.isFile() || (found.isDirectory() && only === undefined)) return real;
  return refuse(only === undefined ? 'a plain file or a folder' : 'a plain file');
}
