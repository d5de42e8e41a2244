import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { InvalidInput, validateAll } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { BUILTIN_RECIPE } from '../../domain/recipe.ts';
import { existingZoneSpecSchema, zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { recipeFolderOf } from '../recipes/read-recipe.ts';
import { documentName, readYamlFile, type UserDocument } from '../input/yaml-file.ts';

export interface LoadedZoneSpec {
  readonly spec: ZoneSpec;
  /** Absolute path of the recipe folder, if the image is specified by a recipe. */
  readonly recipeFolder?: string;
  /** True if the file has no zone number, so the first free one was chosen. */
  readonly isFirstFree?: true;
}

/**
 * Reads a zone's specification from a YAML or JSON file, or from an inline document.
 *
 * @param freeIndex supplies the zone number if an otherwise valid file has none. If omitted, such a file is rejected.
 * @throws {InvalidInput} naming file, path, value and what was expected
 */
export async function readZoneSpec(
  file: UserDocument,
  freeIndex?: () => Promise<number>,
): Promise<LoadedZoneSpec> {
  return readWith(zoneSpecSchema, file, freeIndex);
}

/** Reads the file of an existing zone, whose Kubernetes version may no longer be supported. */
export const readExistingZoneSpec = (file: UserDocument): Promise<LoadedZoneSpec> =>
  readWith(existingZoneSpecSchema, file);

async function readWith(
  schema: z.ZodType<ZoneSpec>,
  file: UserDocument,
  freeIndex?: () => Promise<number>,
): Promise<LoadedZoneSpec> {
  const path = documentName(file);
  const document = await readYamlFile(file, 'the zone specification', schema);
  if (typeof file !== 'string') refuseFileReferences(document, path);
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

/** An inline document has no folder, so it must not refer to files of the computer that happens to read it. */
function refuseFileReferences(document: unknown, name: string): void {
  const recipe = imageRecipe.safeParse(document).data?.image.recipe;
  if (recipe !== undefined && recipe !== BUILTIN_RECIPE) {
    const expected = `"${BUILTIN_RECIPE}", or an AMI in "image.id": only a zone file can name a recipe folder`;
    throw new InvalidInput(name, [{ path: 'image.recipe', value: recipe, expected }]);
  }
  if (isRecord(document) && document['resources'] !== undefined) {
    // The value is not quoted, because it can hold secrets.
    const expected = 'no "resources": only a zone file can name manifests and charts';
    throw new InvalidInput(name, [{ path: 'resources', value: '…', expected }]);
  }
}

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
