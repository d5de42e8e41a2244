/** Resolves the tools and machine agents that recipes refer to by name. The toolchain is loaded on first use. */
import type { ToolProgress, ToolName } from '../../../toolchain/index.ts';
import { imagePlatform } from '../../../toolchain/platform.ts';
import type { ToolResolver } from '../../recipes/sources.ts';
import type { Output } from '../../terminal/output.ts';
import type { LoadedZoneSpec } from '../../zones/read-spec.ts';

const AGENTS = 'zonewright-agents';

type Toolchain = typeof import('../../../toolchain/index.ts');
const loadToolchain = (): Promise<Toolchain> => import('../../../toolchain/index.ts');
const toolNames = async (): Promise<readonly string[]> => [
  ...Object.keys((await loadToolchain()).TOOLS),
  AGENTS,
];

/** @returns a function that returns a tool's path, downloading or building the tool if necessary */
export const toolResolver = (output: Output): ToolResolver => {
  let onProgress: ((progress: ToolProgress) => void) | undefined;
  const pathOf: ToolResolver = async (name, image) => {
    if (name === AGENTS) {
      const { bundleAgents } = await import('../../recipes/bundle-agents.ts');
      return bundleAgents(image && { architecture: image.architecture });
    }
    const { obtainToolByName, createProgressEstimator } = await loadToolchain();
    onProgress ??= createProgressEstimator((line) => output.progress(`tools: ${line}`));
    const target = image && { platform: imagePlatform(image.architecture), kubernetes: image.kubernetes };
    return obtainToolByName(name as ToolName, { onProgress, pinned: true, ...target });
  };
  return Object.assign(pathOf, { names: toolNames });
};

/** Obtains the tools of a zone's image concurrently, so that its bake finds them in the cache. */
export async function prefetchRecipeTools(
  { spec, recipeFolder }: LoadedZoneSpec,
  onProgress?: (progress: ToolProgress) => void,
  signal?: AbortSignal,
): Promise<void> {
  if (recipeFolder === undefined) return;
  const { readRecipe } = await import('../../recipes/read-recipe.ts');
  const { obtainAllTools } = await loadToolchain();
  const kubernetes = spec.kubernetes.version;
  const { recipe } = await readRecipe(recipeFolder, { toolNames, kubernetes });
  const names = recipe.files
    .filter((file) => file.for === undefined || spec[file.for])
    .flatMap(({ tool }) => (tool === undefined || tool === AGENTS ? [] : [tool as ToolName]));
  await obtainAllTools(names, {
    pinned: true,
    platform: imagePlatform(recipe.architecture),
    kubernetes,
    ...(onProgress && { onProgress }),
    ...(signal && { signal }),
  });
}
