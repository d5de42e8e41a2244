import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { constants, createWriteStream, existsSync } from 'node:fs';
import { access, mkdir, readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, join, sep } from 'node:path';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { outboundFetch } from '../../connections/proxy.ts';
import { validateAll } from '../input/validate-all.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { Recipe, RecipeFile, RecipeSources } from '../../domain/recipe.ts';
import { withBasicAuth } from '../input/basic-auth.ts';
import { draftOf } from '../../connections/atomic-write.ts';
import type { FileHashes } from './hashes.ts';
import { findRecipeArchiveIssues, assertUnixScripts, type ArchiveSource } from './validate.ts';

/** The properties of a machine image that determine which build of a tool it needs. */
export interface ImageTarget {
  readonly architecture: Recipe['architecture'];
  readonly kubernetes: string;
}

/** Resolves the path of a tool's file or folder: for the given image, or else for the local machine. */
export type ToolResolver = ((name: string, image?: ImageTarget) => Promise<string>) & {
  readonly names?: () => Promise<readonly string[]>;
};

/** The files, units and install script that a recipe takes from one folder. */
export interface RecipeLayer extends Pick<Recipe, 'files' | 'units' | 'install'> {
  readonly folder: string;
}

export interface RecipeSourceOptions {
  readonly image: ImageTarget;
  readonly cache: string;
  readonly hashes: FileHashes;
  readonly resolveTool: ToolResolver;
}

const RUN_INSTALL_SCRIPTS = join(import.meta.dirname, 'run-install-scripts.sh');

/**
 * Checks that a recipe's local files and named tools exist. Downloads nothing.
 *
 * @throws {InvalidInput} listing everything that is missing or lies outside the folder
 */
export async function assertRecipeSourcesExist(
  { files, units, install }: RecipeSources,
  folder: string,
  toolNames: ToolResolver['names'],
): Promise<void> {
  const inside = (path: string, where: string, only?: 'file') => async (): Promise<void> => {
    await inFolder(folder, path, where, only);
  };
  await validateAll(folder, [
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
 * Collects every file of a recipe's archive except `recipe.json`.
 *
 * @param options how to obtain tools and downloads. Default: they are left out.
 * @throws {InvalidInput} listing the files that cannot be obtained, installed or executed
 */
export async function collectRecipeFiles(
  layers: readonly RecipeLayer[],
  options?: RecipeSourceOptions,
): Promise<readonly ArchiveSource[]> {
  const hasSeveralScripts = layers.filter(({ install }) => install !== undefined).length > 1;
  let sources: readonly ArchiveSource[] = hasSeveralScripts
    ? [{ path: 'install.sh', file: RUN_INSTALL_SCRIPTS, mode: 0o755 }]
    : [];
  for (const [at, layer] of layers.entries()) {
    const own = await sourcesOf(layer, hasSeveralScripts ? `install.d/${at}` : 'install.sh', options);
    // A recipe that extends the built-in one can also replace a single file inside a built-in folder.
    const paths = new Set(own.map(({ path }) => path));
    sources = [...sources.filter(({ path }) => !paths.has(path)), ...own];
    const issues = await findRecipeArchiveIssues(sources);
    if (issues.length > 0) throw new InvalidInput(join(layer.folder, 'recipe.yaml'), issues);
  }
  return sources;
}

async function sourcesOf(
  { folder, files, units, install }: RecipeLayer,
  installPath: string,
  options: RecipeSourceOptions | undefined,
): Promise<readonly ArchiveSource[]> {
  const sources = await validateAll(join(folder, 'recipe.yaml'), [
    ...files.map((file, at) => async () => {
      const from = await locate(file, `files[${at}]`, folder, options);
      if (from === undefined) return [];
      const entries = await entriesOf(from, file, `files[${at}]`);
      // Check only the user's own files: tools and downloads are pinned, so the user could not fix them.
      if (file.path !== undefined) await assertUnixScripts(entries, `files[${at}].path`);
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
  options: RecipeSourceOptions | undefined,
): Promise<string | undefined> {
  if (file.path !== undefined) return inFolder(folder, file.path, `${where}.path`);
  if (options === undefined) return undefined;
  if (file.url !== undefined) return fetchRemoteFile(file.url, file.sha256 ?? '', options, where);
  return options.resolveTool(file.tool ?? '', options.image);
}

async function mustBeTool(name: string, path: string, toolNames: ToolResolver['names']): Promise<void> {
  const names = await toolNames?.();
  if (names !== undefined && !names.includes(name))
    throw new InvalidInput('recipe', [{ path, value: name, expected: `one of ${names.join(', ')}` }]);
}

/** Resolves a path in a recipe, following symbolic links. Throws if the target is missing or outside the folder. */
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

/** Metadata files that the macOS and Windows file managers create. */
const FILE_MANAGER_FILES: ReadonlySet<string> = new Set(['.DS_Store', 'Thumbs.db', 'desktop.ini']);
/** The magic bytes of an AppleDouble file (`._name`), in which macOS stores a file's extended attributes. */
const APPLE_DOUBLE = Buffer.from([0x00, 0x05, 0x16, 0x07]);

interface Listing {
  /** The real path of the file or folder that is packed. */
  readonly tree: string;
  readonly mode: number | undefined;
  readonly entries: ArchiveSource[];
  readonly refuse: (value: string, expected: string) => void;
}

/**
 * Lists the archive entries for one item of a recipe's `files`.
 *
 * @param from the item's local file or folder
 * @param where the item's path for error messages, e.g. `files[2]`
 * @throws {InvalidInput} listing everything in the item that cannot be packed
 */
async function entriesOf(
  from: string,
  { to, mode }: RecipeFile,
  where: string,
): Promise<readonly ArchiveSource[]> {
  const issues: InputIssue[] = [];
  const listing: Listing = {
    tree: await realpath(from),
    mode: mode === undefined ? undefined : parseInt(mode, 8),
    entries: [],
    refuse: (value, expected) => void issues.push({ path: where, value, expected }),
  };
  await add(listing, listing.tree, `root${to}`);
  if (issues.length > 0) throw new InvalidInput('recipe', issues);
  return listing.entries;
}

async function add(listing: Listing, file: string, path: string): Promise<void> {
  const { tree, mode, entries, refuse } = listing;
  const real = await realpath(file).catch(() => undefined);
  if (real === undefined) return refuse(file, 'a link to a file that exists');
  const info = await stat(real);
  if (real !== file && !(real.startsWith(tree + sep) && info.isFile()))
    return refuse(file, `a link to a plain file inside the folder that is packed, not to ${real}`);
  if (!(await isReadable(real))) return refuse(file, 'a file or folder that you may read');
  if (info.isDirectory()) return addFolder(listing, file, path);
  if (!info.isFile()) return refuse(file, 'a plain file or a folder, not a socket, pipe or device');
  entries.push({ path, file: real, mode: mode ?? plainMode(info.mode) });
}

async function addFolder(listing: Listing, folder: string, path: string): Promise<void> {
  const before = listing.entries.length;
  for (const name of await readdir(folder, { encoding: 'buffer' })) {
    const file = join(folder, name.toString());
    if (!isUtf8(name)) listing.refuse(file, 'a name in UTF-8');
    else if (!(await isFileManagerFile(file))) await add(listing, file, `${path}/${name.toString()}`);
  }
  // Only empty folders need an entry: the builder creates the others for their contents.
  if (listing.entries.length === before)
    listing.entries.push({ path: `${path}/`, file: folder, mode: folderMode(listing.mode ?? 0o755) });
}

async function isFileManagerFile(file: string): Promise<boolean> {
  if (FILE_MANAGER_FILES.has(basename(file))) return true;
  if (!basename(file).startsWith('._')) return false;
  const info = await stat(file).catch(() => undefined);
  if (info?.isFile() !== true || !(await isReadable(file))) return false;
  return (await readFile(file)).subarray(0, APPLE_DOUBLE.length).equals(APPLE_DOUBLE);
}

const isReadable = (path: string): Promise<boolean> =>
  access(path, constants.R_OK).then(
    () => true,
    () => false,
  );

/** Normalizes a file mode to 0755 or 0644, because all bits but the executable bit depend on the user's umask. */
const plainMode = (mode: number): number => (mode & 0o100 ? 0o755 : 0o644);

/** Derives a folder's mode from a file mode by adding execute wherever read is set: 0640 becomes 0750. */
const folderMode = (mode: number): number => mode | ((mode & 0o444) >> 2);

/** Timeout for the response headers. The download itself has no time limit. */
const RESPONSE_TIMEOUT_MS = 60_000;

/**
 * Returns the cached file with this checksum, downloading it on first use.
 *
 * @param where the item's path in the recipe, for error messages
 * @throws {InvalidInput} if the download fails or has a different checksum; nothing is cached then
 */
export async function fetchRemoteFile(
  url: string,
  sha256: string,
  { cache, hashes }: { readonly cache: string; readonly hashes: FileHashes },
  where: string,
): Promise<string> {
  const folder = join(cache, 'recipes', 'files');
  const path = join(folder, sha256);
  if (existsSync(path) && (await hashes.of(path)) === sha256) return path;
  await mkdir(folder, { recursive: true });
  using draft = draftOf(path);
  const found = await download(url, draft.path, where);
  if (found !== sha256) {
    throw new InvalidInput('recipe', [
      { path: `${where}.sha256`, value: sha256, expected: `the checksum of ${url}, which is ${found}` },
    ]);
  }
  draft.commit();
  return path;
}

async function download(url: string, to: string, where: string): Promise<string> {
  const hash = createHash('sha256');
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new Error('no response')), RESPONSE_TIMEOUT_MS);
  try {
    const { url: address, headers } = withBasicAuth(url);
    const response = await outboundFetch(address, { headers, signal: timeout.signal });
    clearTimeout(timer);
    if (!response.ok || !response.body) throw new Error(`status ${response.status}`);
    const hashing = new Transform({
      transform(chunk: Buffer, _encoding, done) {
        hash.update(chunk);
        done(null, chunk);
      },
    });
    await pipeline(Readable.fromWeb(response.body), hashing, createWriteStream(to, { mode: 0o600 }));
  } catch (cause) {
    const issue = {
      path: `${where}.url`,
      value: url,
      expected: `a file that can be fetched (${reason(cause)})`,
    };
    throw new InvalidInput('recipe', [issue], { cause });
  } finally {
    clearTimeout(timer);
  }
  return hash.digest('hex');
}

/** Returns the message of a `fetch` error's cause, because `fetch` itself only reports "fetch failed". */
function reason(error: unknown): string {
  const { message, cause } = error as Error;
  return cause instanceof Error ? cause.message : message;
}
