import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { z } from 'zod';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { RECIPE_THAT_ENCRYPTS } from '../../domain/image/encryption-support.ts';
import { recipeHardeningProblem } from '../../domain/image/hardening-support.ts';
import { validateDocument } from '../input/validate-all.ts';
import { parse } from '../../domain/input/parse.ts';
import { rememberYamlSourceText } from '../../domain/input/written-forms.ts';
import { BUILTIN_RECIPE, testedKubernetesVersion } from '../../domain/recipe.ts';
import { EXPECTED_TIME_ZONE } from '../../domain/schedules.ts';
import { intervalMs, intervalText } from '../../domain/zone/spec/backups.ts';
import { existingZoneSpecSchema, zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { kubernetesVersionMismatch } from '../../domain/zone/spec/versions.ts';
import type { PackedRecipe } from '../recipes/pack.ts';
import { recipeFolderOf } from '../recipes/read-recipe.ts';
import { parsePositiveDurationMs } from '../input/duration.ts';
import { documentName, readYamlFile, type UserDocument } from '../input/yaml-file.ts';
import { UNIT_THAT_TAKES_TOKEN_ISSUER } from '../../domain/machines/aws-roles.ts';
import { isStoredTimeZone, isTimeZone } from '../../domain/local-time.ts';
import { isRecord } from '../../domain/unknown-values.ts';
import { assertComponentSettingsWork } from './component-settings.ts';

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
  return zoneSpecFromDocument(document, path, freeIndex, schema);
}

/** Validates a zone file that `parseYaml` has read with `schema`. @throws {InvalidInput} */
export async function zoneSpecFromDocument(
  document: unknown,
  path: string,
  freeIndex?: () => Promise<number>,
  schema: z.ZodType<ZoneSpec> = zoneSpecSchema,
): Promise<LoadedZoneSpec> {
  for (const [, section] of scheduleSections(document)) normalizeInterval(section);
  const isAnyZone = freeIndex !== undefined && isRecord(document) && !('zone' in document);
  const [spec, , recipeFolder] = await validateDocument(path, document, [
    () => parse(schema, isAnyZone ? { ...document, zone: 0 } : document, path),
    () => assertSchedulesCanRun(document, path),
    () => findRecipeFolder(document, path),
    () => assertComponentSettingsWork(document, path),
  ]);
  return {
    ...(isAnyZone ? { spec: { ...spec, zone: await freeIndex() }, isFirstFree: true } : { spec }),
    ...(recipeFolder === undefined ? {} : { recipeFolder }),
  };
}

/** The sections of an unvalidated zone file that describe a schedule, with their paths. */
function scheduleSections(document: unknown): [path: string, section: Record<string, unknown>][] {
  const backups = isRecord(document) ? document['backups'] : undefined;
  if (!isRecord(backups)) return [];
  const drill = backups['drill'];
  return isRecord(drill)
    ? [
        ['backups', backups],
        ['backups.drill', drill],
      ]
    : [['backups', backups]];
}

/** Reads `every` as `--every` does, and rewrites forms such as `1w` to the form that a zone manifest stores. */
function normalizeInterval(section: Record<string, unknown>): void {
  const { every } = section;
  if (typeof every !== 'string' || !Number.isNaN(intervalMs(every))) return;
  const ms = parsePositiveDurationMs(every);
  if (ms === undefined) return;
  section['every'] = intervalText(ms);
  rememberYamlSourceText(section, 'every', JSON.stringify(every));
}

/** Refuses schedules that would fail later. The schema accepts them, because stored zone manifests can have them. */
function assertSchedulesCanRun(document: unknown, file: string): void {
  const issues: InputIssue[] = [];
  for (const [path, { timeZone, into }] of scheduleSections(document)) {
    if (typeof timeZone === 'string' && isStoredTimeZone(timeZone) && !isTimeZone(timeZone))
      issues.push({ path: `${path}.timeZone`, value: timeZone, expected: EXPECTED_TIME_ZONE });
    if (into !== undefined && isRecord(document) && into === document['zone'])
      issues.push({
        path: `${path}.into`,
        value: into,
        expected: 'the number of another zone: a drill builds a temporary copy beside this one',
      });
  }
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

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

export type RecipeFeatures = Pick<
  PackedRecipe,
  'recipe' | 'encryptsSecrets' | 'supportsHardening' | 'supportsAwsRoles'
>;

/** @throws {InvalidInput} if the recipe's image lacks the Kubernetes version or a feature that the zone file asks for */
export function assertRecipeSuitsZone(
  spec: ZoneSpec,
  { recipe, encryptsSecrets, supportsHardening, supportsAwsRoles }: RecipeFeatures,
  file: string,
): void {
  const expected =
    kubernetesVersionMismatch(testedKubernetesVersion(recipe), spec.kubernetes.version) ??
    (spec.kubernetes.encryptSecrets && !encryptsSecrets ? RECIPE_THAT_ENCRYPTS : undefined) ??
    (spec.awsRoles && !supportsAwsRoles
      ? `a recipe that supports "awsRoles": its kube-apiserver.service needs ${UNIT_THAT_TAKES_TOKEN_ISSUER}`
      : undefined) ??
    recipeHardeningProblem(spec, supportsHardening);
  if (expected !== undefined)
    throw new InvalidInput(file, [{ path: 'image.recipe', value: spec.image.recipe, expected }]);
}

const isFile = (path: string): Promise<boolean> =>
  stat(path).then(
    (found) => found.isFile(),
    () => false,
  );
