import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { InvalidInput, validateAll } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { BUILTIN_RECIPE } from '../../domain/recipe.ts';
import { existingZoneSpecSchema, zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { recipeFolderOf } from '../recipes/read-recipe.ts';
import { readYamlFile } from '../yaml-file.ts';

export interface LoadedZoneSpec {
  readonly spec: ZoneSpec;
  /** Absolute path of the recipe folder, if the image is specified by a recipe. */
  readonly recipeFolder?: string;
  /** True if the file has no zone number, so the first free one was chosen. */
  readonly isFirstFree?: true;
}

/**
 * Reads a zone's specification from a YAML or JSON file.
 *
 * @param freeIndex supplies the zone number if an otherwise valid file has none. If omitted, such a file is rejected.
 * @throws {InvalidInput} naming file, path, value and what was expected
 */
export async function readZoneSpec(path: string, freeIndex?: () => Promise<number>): Promise<LoadedZoneSpec> {
  return readWith(zoneSpecSchema, path, freeIndex);
}

/** Reads the file of an existing zone, whose Kubernetes version may no longer be supported. */
export const readExistingZoneSpec = (path: string): Promise<LoadedZoneSpec> =>
  readWith(existingZoneSpecSchema, path);

async function readWith(
  schema: z.ZodType<ZoneSpec>,
  path: string,
  freeIndex?: () => Promise<number>,
): Promise<LoadedZoneSpec> {
  const document = await readYamlFile(path, 'the zone specification', schema);
  const isAnyZone = freeIndex !== undefined && isRecord(document) && !('zone' in document);
  const [spec, recipeFolder] = await validateAll(path, [
    () => parse(schema, isAnyZone ? { ...document, zone: 0 } : document, path),
    () => findRecipeFolder(document, path),
  ]);
  return {
    ...(isAnyZone ? { spec: { ...spec, zone: await freeIndex() }, isFirstFree: true } : { spec }),
    ...(recipeFolder === undefined ? {} : { recipeFolder }),
  };
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const imageRecipe = z.object({ image: z.object({ recipe: z.string().min(1) }) });

/** Works on the unvalidated document, so that a missing recipe is reported together with other errors. */
async function findRecipeFolder(document: unknown, path: string): Promise<string | undefined> {
  const recipe = imageRecipe.safeParse(document).data?.image.recipe;
  if (recipe === undefined) return undefined;
  if (recipe === BUILTIN_RECIPE) return recipeFolderOf(recipe);
  const folder = resolve(dirname(path), recipe);
  const file = resolve(folder, 'recipe.yaml');
  if (await isFile(file)) return folder;
  const expected = `a folder with a recipe.yaml; "${file}" does not exist. The built-in recipe is "${BUILTIN_RECIPE}"`;
  throw new InvalidInput(path, [{ path: 'image.recipe', value: recipe, expected }]);
}

const isFile = (path: string): Promise<boolean> =>
  stat(path).then(
    (found) => found.isFile(),
    () => false,
  );
