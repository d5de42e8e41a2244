/** Lists what one item of a recipe's `files` puts into the archive. */
import { isUtf8 } from 'node:buffer';
import { constants } from 'node:fs';
import { access, readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, join, sep } from 'node:path';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { RecipeFile } from '../../domain/recipe.ts';
import type { ArchiveSource } from './possible.ts';

/** What the file managers of macOS and Windows leave in the folders that they show. */
const FILE_MANAGER_FILES: ReadonlySet<string> = new Set(['.DS_Store', 'Thumbs.db', 'desktop.ini']);
/** The first bytes of `._name`, in which macOS keeps the attributes of `name` on other file systems. */
const APPLE_DOUBLE = Buffer.from([0x00, 0x05, 0x16, 0x07]);

interface Listing {
  /** The real path of the file or folder that is packed. */
  readonly tree: string;
  readonly mode: number | undefined;
  readonly entries: ArchiveSource[];
  readonly refuse: (value: string, expected: string) => void;
}

/**
 * @param from the item's file or folder on this computer
 * @param where the item, for errors: `files[2]`
 * @throws {InvalidInput} naming everything in it that cannot be packed
 */
export async function entriesOf(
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
  // Folders that hold something need no entry: the machine creates them for their contents.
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

/** Only whether it can be executed survives: the rest depends on who checked the folder out. */
const plainMode = (mode: number): number => (mode & 0o100 ? 0o755 : 0o644);

/** Users who may read the files may enter the folder: 0640 becomes 0750. */
const folderMode = (mode: number): number => mode | ((mode & 0o444) >> 2);
