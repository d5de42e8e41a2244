/** Reads a recipe folder, and the built-in recipe if the folder extends it. */
import { basename, join } from 'node:path';
import { InvalidInput } from '../../domain/errors.ts';
import { validateDocument } from '../input/validate-all.ts';
import { lineOf } from '../../domain/input/line-numbers.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  BUILTIN_RECIPE,
  recipeFileSchema,
  recipeSchema,
  recipeSources,
  testedKubernetesVersion,
  type Recipe,
} from '../../domain/recipe.ts';
import { DEFAULT_KUBERNETES_VERSION, minorVersionOf } from '../../domain/zone/spec/versions.ts';
import { readYamlFile } from '../input/yaml-file.ts';
import { assertRecipeSourcesExist, type RecipeLayer, type ToolResolver } from './sources.ts';

const BUILTIN_FOLDER = join(import.meta.dirname, '../../examples/images/zone');

/** Resolves a recipe's path, or `builtin:zone`, to its folder. */
export const recipeFolderOf = (name: string): string => (name === BUILTIN_RECIPE ? BUILTIN_FOLDER : name);

export interface LoadedRecipe {
  /** The recipe merged with the built-in recipe that it extends, if any. The builder machine reads this form. */
  readonly recipe: Recipe;
  /** The recipe's layers, each with its folder. The built-in recipe is first. */
  readonly layers: readonly RecipeLayer[];
  /** Version of the Kubernetes binaries that the recipe includes as tools. */
  readonly kubernetes: string;
  /** The recipe's own file as it was read, for the line numbers of errors. */
  readonly document: unknown;
}

export interface ReadRecipeOptions {
  readonly toolNames: ToolResolver['names'];
  /** Kubernetes version that overrides the one in the recipe. */
  readonly kubernetes?: string | undefined;
  /** The recipe's file. Default: `recipe.yaml` in its folder. */
  readonly file?: string | undefined;
}

/**
 * Reads and validates an image recipe.
 *
 * @throws {InvalidInput} listing every problem in the recipe file and the files that it references
 */
export async function readRecipe(name: string, options: ReadRecipeOptions): Promise<LoadedRecipe> {
  const folder = recipeFolderOf(name);
  const {
    recipe,
    layers,
    document,
    kubernetes: own,
  } = await readLayers(folder, options.toolNames, options.file);
  const requested = options.kubernetes ?? own;
  const kubernetes = requested ?? DEFAULT_KUBERNETES_VERSION;
  const commands = recipe.test.commands.map(({ run, expect }) =>
    expect === undefined ? { run } : { run, expect: expect.replaceAll('${KUBERNETES_VERSION}', kubernetes) },
  );
  const resolved = { ...recipe, test: { ...recipe.test, commands } };
  if (requested !== undefined) mustExpectVersion({ recipe: resolved, document }, requested, folder);
  return { recipe: resolved, layers, kubernetes, document };
}

/** Throws if the boot test expects another Kubernetes minor version, which would otherwise fail only after the bake. */
function mustExpectVersion(
  { recipe, document }: Pick<LoadedRecipe, 'recipe' | 'document'>,
  version: string,
  folder: string,
): void {
  const expected = testedKubernetesVersion(recipe);
  const takesKubelet = recipe.files.some(({ tool }) => tool === 'kubelet');
  if (!takesKubelet || expected === undefined || minorVersionOf(expected) === minorVersionOf(version)) return;
  throw new InvalidInput(join(folder, 'recipe.yaml'), [
    {
      path: 'test.commands',
      line: lineOf(document, 'test.commands'),
      value: `v${expected}`,
      expected: `a test of the kubelet that expects v${version}, the version that the image will contain; write "v\${KUBERNETES_VERSION}"`,
    },
  ]);
}

type Layers = Pick<LoadedRecipe, 'recipe' | 'layers' | 'document'> & {
  readonly kubernetes: string | undefined;
};

async function readLayers(
  folder: string,
  toolNames: ToolResolver['names'],
  path = join(folder, 'recipe.yaml'),
): Promise<Layers> {
  const document = await readYamlFile(path, `recipe folder "${folder}"`, recipeFileSchema);
  const isExtension = typeof document === 'object' && document !== null && 'extends' in document;
  const base = isExtension ? (await readLayers(BUILTIN_FOLDER, toolNames)).recipe : undefined;
  const whole = base === undefined ? document : { ...inheritedSettings(base), ...(document as object) };
  const [{ extends: _, kubernetes, ...own }] = await validateDocument(path, document, [
    () => parse(recipeFileSchema, whole, path),
    // The built-in recipe names only known tools, and listing them loads the whole toolchain.
    () =>
      assertRecipeSourcesExist(
        recipeSources.parse(document),
        folder,
        folder === BUILTIN_FOLDER ? undefined : toolNames,
      ),
  ]);
  if (base === undefined) return { recipe: own, layers: [{ ...own, folder }], kubernetes, document };
  const kept = withoutReplaced(base, own);
  const layers = [
    { ...kept, folder: BUILTIN_FOLDER },
    { ...own, folder },
  ];
  return { recipe: merge(kept, own), layers, kubernetes, document };
}

const inheritedSettings = ({ name, architecture, instanceType, options }: Recipe): object => ({
  name,
  architecture,
  instanceType,
  options,
});

/** Removes the built-in files and units that the user's recipe replaces (same destination, or same unit name). */
function withoutReplaced(base: Recipe, own: Recipe): Recipe {
  return {
    ...base,
    files: base.files.filter(({ to }) => !own.files.some((file) => file.to === to)),
    units: base.units.filter(({ path }) => !own.units.some((unit) => basename(unit.path) === basename(path))),
  };
}

/** Merges a user's recipe into the built-in one. Parsing puts the keys in the schema's order, as the digest needs. */
function merge(base: Recipe, own: Recipe): Recipe {
  return recipeSchema.parse({
    ...own,
    packages: [...new Set([...base.packages, ...own.packages])],
    files: [...base.files, ...own.files],
    units: [...base.units, ...own.units],
    install: own.install ?? base.install,
    test: {
      units: [...new Set([...base.test.units, ...own.test.units])],
      commands: [...base.test.commands, ...own.test.commands],
    },
  });
}
