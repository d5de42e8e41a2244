/** Refuses a zone recipe whose machines could not join, such as a copy of the recipe of 0.1.0. */
import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { AGENTS } from '../../domain/agents.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { unitName } from '../../domain/machines/agent.ts';
import { SERVER_UNITS } from '../../domain/machines/servers.ts';
import type { Recipe } from '../../domain/recipe.ts';
import type { ArchiveSource } from './possible.ts';

/**
 * Missing units are not added for the user: they depend on packages and files that such a recipe lacks as well.
 *
 * @param file the recipe's file, for the error
 * @throws {InvalidInput} naming the units that the join starts and the image would not have
 */
export async function mustHaveZoneUnits(
  file: string,
  { files }: Pick<Recipe, 'files'>,
  sources: readonly ArchiveSource[],
): Promise<void> {
  // Units that come with the agents count only once a script has installed them.
  const own = sources
    .filter(({ path }) => !path.includes('/agents/units/'))
    .map(({ path }) => basename(path));
  const isZoneRecipe =
    files.some(({ tool }) => tool === 'zonewright-agents') && own.includes('kubelet.service');
  if (!isZoneRecipe) return;
  const scripts = sources.filter(({ path }) => path === 'install.sh' || path.startsWith('install.d/'));
  const script = (await Promise.all(scripts.map((each) => readFile(each.file, 'utf8')))).join('\n');
  // A script can do anything, so it gets the benefit of the doubt for whatever it mentions.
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
  const expected = `also ${missing.join(', ')}, which machines of this release start when they join. Use the recipe "builtin:zone", or keep only your additions in a recipe with "extends: builtin:zone"`;
  const value = `${own.filter((name) => name.endsWith('.service')).length} units`;
  throw new InvalidInput(file, [{ path: 'units', value, expected }]);
}
