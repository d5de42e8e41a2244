/** Obtains the tools that recipes refer to by name. */
import type { ToolProgress, ToolName } from '../../../toolchain/index.ts';
import { imagePlatform } from '../../../toolchain/platform.ts';
import { AGENTS, loadToolchain, toolNames } from '../../../planning/recipes/tools.ts';
import type { LoadedZoneSpec } from '../../../planning/zones/read-spec.ts';

export { toolResolver } from '../../../planning/recipes/tools.ts';

/** Obtains the tools of a zone's image concurrently, so that its bake finds them in the cache. */
export async function prefetchRecipeTools(
  { spec, recipeFolder }: LoadedZoneSpec,
  onProgress?: (progress: ToolProgress) => void,
  signal?: AbortSignal,
): Promise<void> {
  if (recipeFolder === undefined) return;
  const { readRecipe } = await import('../../../planning/recipes/read-recipe.ts');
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
