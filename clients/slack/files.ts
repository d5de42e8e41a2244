/** Resolves the paths that Slack users type. A path can name only something inside the folders of the bot's policy. */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import { BUILTIN_RECIPE } from '../../domain/recipe.ts';
import type { SlackPolicy } from './policy.ts';

export type BotFolders = Pick<SlackPolicy, 'files' | 'recipes'>;

/** Errors quote the content of an invalid file, so other files of the folder must not be opened. */
const DOCUMENT = /\.(ya?ml|json)$/;
/** An entry of the `recipes` folder. It may be a symbolic link to a recipe elsewhere. */
const RECIPE_NAME = /^[\w-][\w.-]*$/;
const MAX_SUGGESTIONS = 20;

/** Resolves the path of a zone file or services file. @throws {ClientError} unless it is in the `files` folder */
export function resolveFile(typed: string, { files }: BotFolders): string {
  if (files === undefined) {
    throw new ClientError('refused', `Cannot read "${typed}" from Slack: the bot has no files folder`, {
      expectation: '"files" in its policy file',
    });
  }
  const isFound = (path: string): boolean => DOCUMENT.test(path) && isFileInside(files, path);
  if (isFound(typed)) return join(files, typed);
  throw new ClientError('usage', `Cannot find file "${typed}"`, {
    expectation: `the relative path of a YAML or JSON file in the bot's files folder${suggestions(files, isFound)}`,
  });
}

/** Resolves the path of a recipe folder. @throws {ClientError} unless it is built in or in the bot's folder */
export function resolveRecipe(typed: string, folders: BotFolders): string {
  const { recipes = folders.files } = folders;
  if (typed === BUILTIN_RECIPE) return typed;
  if (recipes === undefined) {
    throw new ClientError('refused', `Cannot bake "${typed}" from Slack: the bot has no recipes folder`, {
      expectation: `${BUILTIN_RECIPE}, or "files" or "recipes" in its policy file`,
    });
  }
  const isFound = (path: string): boolean =>
    folders.recipes !== undefined && RECIPE_NAME.test(path)
      ? existsSync(join(recipes, path, 'recipe.yaml'))
      : isFileInside(recipes, `${path}/recipe.yaml`) && realPathInside(recipes, path) !== undefined;
  if (isFound(typed)) return join(recipes, typed);
  throw new ClientError('usage', `Cannot find recipe "${typed}"`, {
    expectation: `${BUILTIN_RECIPE}, or a subfolder of the bot's recipes folder with a recipe.yaml${suggestions(recipes, isFound)}`,
  });
}

function isFileInside(folder: string, path: string): boolean {
  const real = realPathInside(folder, path);
  return real !== undefined && statSync(real).isFile();
}

/**
 * Follows symbolic links. Returns undefined for a path that is absolute, hidden, missing or outside the folder, without
 * telling these apart, so that a reply does not reveal which other files exist.
 */
function realPathInside(folder: string, path: string): string | undefined {
  const segments = path.replace(/^\.\//, '').split('/');
  if (path.startsWith('/') || segments.some((segment) => segment.startsWith('.'))) return undefined;
  try {
    const real = realpathSync(join(folder, path));
    return relative(realpathSync(folder), real).split(sep)[0] === '..' ? undefined : real;
  } catch {
    return undefined;
  }
}

function suggestions(folder: string, isFound: (path: string) => boolean): string {
  const isFolder = statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true;
  const names = isFolder ? readdirSync(folder).filter(isFound).toSorted() : [];
  return names.length === 0 ? '' : `, such as ${names.slice(0, MAX_SUGGESTIONS).join(', ')}`;
}
