/** What stands behind the options of commands in Slack, as text: read, or refused with what was expected. */
import { join } from 'node:path';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { durationOrZeroMs } from '../duration.ts';
import type { SlackPolicy } from './policy.ts';
import type { Words } from './words.ts';

export function wholeNumber(option: string, text: string): number {
  if (/^\d{1,4}$/.test(text)) return Number(text);
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, { expectation: 'a whole number' });
}

export function duration(option: string, text: string): number {
  const ms = durationOrZeroMs(text);
  if (ms !== undefined) return ms;
  throw new ClientError(EXIT.usage, `Cannot use --${option} "${text}"`, {
    expectation: 'a duration, e.g. 30s, 10m, 2h',
  });
}

export function flag(options: Words['options'], name: string): boolean {
  const value = options.get(name);
  if (value === undefined || value === 'true') return value !== undefined;
  throw new ClientError(EXIT.usage, `"--${name}" takes no value, found "${value}"`, {
    expectation: 'words first, then options',
  });
}

/** Recipes are those of the bot's own folder: a path from elsewhere is none. */
export function recipeFolder(recipe: string, { recipes }: SlackPolicy): string {
  if (recipes === undefined) {
    throw new ClientError(EXIT.refused, 'Cannot bake from Slack: the bot has no folder of recipes', {
      expectation: '"recipes" in its policy file',
    });
  }
  if (!/^[\w.-]+$/.test(recipe) || recipe.startsWith('.')) {
    throw new ClientError(EXIT.usage, `Cannot find recipe "${recipe}"`, {
      expectation: 'the name of a folder of the bot’s recipes',
    });
  }
  return join(recipes, recipe);
}
