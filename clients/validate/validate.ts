/** Checks users' files with the code of the commands that read them, as far as that needs no account or zone. */
import { existsSync, globSync, statSync } from 'node:fs';
import { basename, dirname, join, parse as parsePath } from 'node:path';
import { contextFromDocument } from '../../connections/contexts.ts';
import { printWarning, withWarningsSentTo } from '../../connections/warnings.ts';
import { regionSpellingProblem } from '../../domain/aws/partitions.ts';
import { assertNoMachineImpersonation } from '../../domain/services/spec/machine-names.ts';
import { contextSchema } from '../../domain/context.ts';
import { monthlyCosts, type Costs, type PriceList } from '../../domain/costs.ts';
import { InvalidInput, issueText, type InputIssue } from '../../domain/errors.ts';
import { knownKeys } from '../../domain/input/known-keys.ts';
import { lineOf, withLineNumbers } from '../../domain/input/line-numbers.ts';
import { parseYaml, parseYamlDocuments } from '../../domain/input/yaml.ts';
import { catalogEntries } from '../../domain/pki-catalog/entries.ts';
import { IMAGE_FEATURES, recipeFileSchema, type ImageFeature } from '../../domain/recipe.ts';
import { rolloutSettingsOf } from '../../domain/plans/service/rollout-settings.ts';
import { serviceSchema, type ServiceSpec } from '../../domain/services/spec/service.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import type { MachinePlan } from '../../domain/zone/layout/layout.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';
import { zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import {
  assertNoUrlCredentialsInServices,
  assertNoUrlCredentialsInZone,
} from '../../planning/input/credentials-in-files.ts';
import { recipeFolderOf } from '../../planning/recipes/read-recipe.ts';
import * as catalogs from '../../planning/services/read-catalogs.ts';
import {
  servicesFromDocument,
  servicesWrittenIn,
  inputName,
  readServicesInput,
  servicesInFolder,
} from '../../planning/services/read-services.ts';
import {
  assertRecipeSuitsZone,
  zoneSpecFromDocument,
  type RecipeFeatures,
} from '../../planning/zones/read-spec.ts';
import { isChart, type ChartOptions } from '../../planning/charts/options.ts';
import type { FileKind } from './file-kinds.ts';
import { holdsKubernetesObjects } from '../../planning/applications/read.ts';
import { MANIFEST_FILE_NAME } from '../../planning/kubernetes-manifests/files.ts';
import type { ScalingRange } from '../../domain/plans/zone/scaling.ts';

export interface FileError {
  /** The file that has the error: the checked file, or the recipe that it names. */
  readonly file: string;
  /** Counted from 1. For a missing key, the line of its section. Null if the error concerns the whole file. */
  readonly line: number | null;
  /** The key, such as `workers[0].count`. Null for an error in the YAML syntax. */
  readonly path: string | null;
  /** The key, its value and what was expected. */
  readonly message: string;
}

export interface ValidatedFile {
  readonly file: string;
  /** Null if the kind could not be detected. */
  kind: FileKind | null;
  /** Empty if the file is valid. */
  readonly errors: FileError[];
  /** Doubtful forms, and parts that were not checked. They do not change the exit code. */
  readonly warnings: string[];
  /** For a valid zone file: the machines of a new zone. */
  machines?: readonly Pick<MachinePlan, 'name' | 'role' | 'instanceType' | 'availabilityZone'>[];
  /** For a valid zone file: the estimated monthly cost. */
  costs?: Costs;
  /** For a valid zone file with pools that scale: their bounds, and the range of the cost. */
  scaling?: ScalingRange;
}

interface Validation {
  readonly bytes: Uint8Array;
  readonly prices: PriceList;
  readonly result: ValidatedFile;
  /** Runs a check and records its errors, with their lines in `document`. Returns undefined if there are any. */
  readonly check: <T>(run: () => T | Promise<T>, document?: unknown, file?: string) => Promise<T | undefined>;
}

/** @param name a file, `-` for the standard input, a folder of Kubernetes manifests, a recipe folder or `builtin:zone` */
export async function validateFile(
  name: string,
  prices: PriceList,
  kind?: FileKind,
  chartOptions: ChartOptions = {},
): Promise<ValidatedFile> {
  const holdsChart =
    (kind ?? 'services') === 'services' && !existsSync(join(name, 'recipe.yaml')) && (await isChart(name));
  const folderKind = holdsChart
    ? 'services'
    : isDirectory(recipeFolderOf(name))
      ? kindOfFolder(recipeFolderOf(name), kind)
      : null;
  const path = folderKind === 'recipe' ? join(recipeFolderOf(name), 'recipe.yaml') : name;
  const file = inputName(path);
  const result: ValidatedFile = { file, kind: kind ?? folderKind, errors: [], warnings: [] };
  const check: Validation['check'] = async (run, document, inFile = file) => {
    try {
      return await withWarningsSentTo((line) => result.warnings.push(line), run);
    } catch (error) {
      const located = withLineNumbers(error, document);
      if (!(located instanceof InvalidInput)) throw error;
      for (const issue of located.issues) result.errors.push(fileError(inFile, issue));
      return undefined;
    }
  };
  await check(async () => {
    if (holdsChart) return validateServices(await renderOffline(name, chartOptions), { check, result });
    if (folderKind === 'services') return validateServices(await servicesInFolder(path), { check, result });
    const bytes = await readServicesInput(path, file);
    result.kind ??= holdsKubernetesObjects(bytes)
      ? 'services'
      : detectKind(parseYamlDocuments(bytes, file), file);
    await VALIDATORS[result.kind]({ bytes, prices, result, check });
  });
  result.errors.sort((a, b) => a.file.localeCompare(b.file) || (a.line ?? 0) - (b.line ?? 0));
  return result;
}

async function renderOffline(chart: string, options: ChartOptions): Promise<unknown> {
  const { servicesInChartOffline } = await import('../../planning/charts/services.ts');
  const { toolResolver } = await import('../../planning/recipes/tools.ts');
  const program = (): Promise<string> => toolResolver({ progress: printWarning })('helm');
  return servicesInChartOffline(chart, options, { program, kubernetesVersion: DEFAULT_KUBERNETES_VERSION });
}

/** A folder without a recipe is taken for Kubernetes manifests, if it has files that kubectl would read. */
function kindOfFolder(folder: string, given: FileKind | undefined): FileKind {
  if (given !== undefined) return given === 'services' ? given : 'recipe';
  if (existsSync(join(folder, 'recipe.yaml'))) return 'recipe';
  const names = globSync('*', { cwd: folder });
  const isManifest = (name: string): boolean => MANIFEST_FILE_NAME.test(name) && !name.startsWith('recipe.');
  return names.some(isManifest) ? 'services' : 'recipe';
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // Reading the path reports why it cannot be used.
    return false;
  }
}

function fileError(file: string, issue: InputIssue): FileError {
  const [, syntaxLine] = /^line (\d+)$/.exec(issue.path) ?? [];
  const message = issueText(issue);
  if (syntaxLine === undefined) return { file, line: issue.line ?? null, path: issue.path, message };
  return { file, line: Number(syntaxLine), path: null, message: message.slice(`${issue.path}: `.length) };
}

const keysOf = (value: unknown): string[] => Object.keys(typeof value === 'object' ? (value ?? {}) : {});

/** Chooses the kind that explains the most top-level keys, so that a file with errors is recognized too. */
function detectKind(documents: readonly unknown[], file: string): FileKind {
  if (documents.some((one) => ['schema', 'data'].every((key) => keysOf(one).includes(key)))) return 'pki';
  const entries = Object.entries(typeof documents[0] === 'object' ? (documents[0] ?? {}) : {});
  const count = (known: readonly string[]): number => entries.filter(([key]) => known.includes(key)).length;
  const serviceKeys = knownKeys(serviceSchema, []);
  const scores: [FileKind, number][] = [
    ['services', entries.filter(([, one]) => keysOf(one).some((key) => serviceKeys.includes(key))).length],
    ['zone', count(knownKeys(zoneSpecSchema, []))],
    ['context', count(knownKeys(contextSchema, []))],
    ['recipe', count(knownKeys(recipeFileSchema, []))],
  ];
  const [best] = scores.toSorted((a, b) => b[1] - a[1]);
  const named = scores.find(([kind]) => basename(file).startsWith(kind));
  const [kind] = (best?.[1] === 0 ? named : best) ?? [];
  if (kind !== undefined) return kind;
  const expected = 'a zone, services, recipe, context or PKI file; name its kind with --kind';
  throw new InvalidInput(file, [{ path: 'file', value: file, expected }]);
}

const VALIDATORS: Readonly<Record<FileKind, (validation: Validation) => Promise<unknown>>> = {
  zone: validateZone,
  services: async (validation) =>
    validateServices(await servicesWrittenIn(validation.bytes, validation.result.file), validation),
  recipe: ({ result: { file } }) => validateRecipe(file, IMAGE_FEATURES),
  context: async ({ bytes, result: { file } }) => {
    const { aws } = contextFromDocument(parsePath(file).name, parseYaml(bytes, file, contextSchema), file);
    warnOfMisspeltRegion(aws.region);
  },
  pki: async ({ bytes, check, result: { file } }) => {
    const documents = catalogs.documentsIn(bytes, file);
    await check(() => catalogs.assertUsableDocuments(documents));
    const nodes = (await check(() => catalogs.nodesInDocuments(documents))) ?? [];
    catalogEntries(await catalogs.catalogsIn([file], documents), nodes.length > 0 ? nodes : undefined);
  },
};

/** Only a warning, because an AWS emulator can have any region. */
function warnOfMisspeltRegion(region: string): void {
  const expected = regionSpellingProblem(region);
  if (expected !== undefined) printWarning(`warning: region "${region}": expected ${expected}`);
}

async function validateServices(
  written: unknown,
  { check, result: { file } }: Pick<Validation, 'check' | 'result'>,
): Promise<void> {
  const services = await check(() => servicesFromDocument(written, file));
  const unvalidated = (written ?? {}) as ServicesSpec;
  await check(
    () => assertNoUrlCredentialsInServices(services ?? unvalidated, {}, file, printWarning),
    written,
  );
  for (const [name, service] of Object.entries(unvalidated)) {
    const spec = services?.[name] ?? serviceSchema.safeParse(service).data;
    if (spec === undefined) continue;
    await check(() => assertNoMachineImpersonation(name, spec), written);
    await check(() => assertCanBeRolled(name, spec), written);
  }
}

/** Plans the batches of a roll that replaces all instances. With `num_instances: all`, they depend on the zone. */
function assertCanBeRolled(service: string, { strategy, num_instances: count, from }: ServiceSpec): void {
  if (count === 'all' || count === 0 || from?.application) return;
  try {
    const old = [{ generation: 1, version: '', first: 1, count }];
    rolloutSettingsOf({ service, strategy, options: {}, count, old });
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    const inFile = (path: string): string => `${service}.strategy.${path.replace(/^.*strategy\./, '')}`;
    throw new InvalidInput(
      service,
      error.issues.map((issue) => ({ ...issue, path: inFile(issue.path) })),
    );
  }
}

async function validateRecipe(
  file: string,
  extras: readonly ImageFeature[],
  kubernetes?: string,
): Promise<RecipeFeatures> {
  const { checkRecipeOffline } = await import('../../planning/recipes/pack.ts');
  const { toolNames } = await import('../../planning/recipes/tools.ts');
  return checkRecipeOffline(dirname(file), extras, { toolNames, kubernetes, file });
}

async function validateZone(validation: Validation): Promise<void> {
  const { bytes, check, result } = validation;
  const { file } = result;
  const written = parseYaml(bytes, file, zoneSpecSchema);
  const read = await check(() => zoneSpecFromDocument(written, file, async () => 0));
  // Chart URLs are allowed to contain credentials. They can be identified only in a valid file, so otherwise skip `resources`.
  const checked = read?.spec ?? ({ ...(written as object), resources: undefined } as ZoneSpec);
  await check(() => assertNoUrlCredentialsInZone(checked, file), written);
  if (read === undefined) return;
  const { spec, recipeFolder } = read;
  warnOfMisspeltRegion(spec.region);
  await check(() => validateResources(spec, file, written), written);
  if (recipeFolder !== undefined) {
    const recipeFile = join(recipeFolder, 'recipe.yaml');
    const extras = IMAGE_FEATURES.filter((extra) => spec[extra]);
    const recipe = await check(
      () => validateRecipe(recipeFile, extras, spec.kubernetes.version),
      undefined,
      recipeFile,
    );
    if (recipe) await check(() => assertRecipeSuitsZone(spec, recipe, file), written);
  }
  if (result.errors.length === 0) await check(() => addMachinesAndCosts(spec, validation), written);
}

/** Checks the Kubernetes manifests under `resources`. An error in one is reported at its entry in the zone file. */
async function validateResources(
  { resources = [], kubernetes }: ZoneSpec,
  file: string,
  written: unknown,
): Promise<void> {
  for (const { name } of resources.filter(({ chart }) => chart !== undefined))
    printWarning(`note: the chart of "${name}" is not checked, because that needs Helm`);
  const manifests = resources.filter(({ chart }) => chart === undefined);
  if (manifests.length === 0) return;
  const { renderInitialResources } = await import('../../planning/zones/initial-resources.ts');
  const helm = {
    program: () => Promise.reject(new Error('Cannot run Helm')),
    kubernetesVersion: kubernetes.version,
  };
  await renderInitialResources(manifests, dirname(file), helm).catch((error: unknown) => {
    if (!(error instanceof InvalidInput)) throw error;
    const lineOfEntry = ({ path }: InputIssue): number | undefined =>
      lineOf(written, `resources[${resources.findIndex(({ name }) => path.startsWith(`${name}: `))}]`);
    throw new InvalidInput(
      file,
      error.issues.map((issue) => ({ ...issue, line: lineOfEntry(issue) })),
    );
  });
}

async function addMachinesAndCosts(spec: ZoneSpec, { prices, result }: Validation): Promise<void> {
  const { planZoneOffline } = await import('../../planning/zones/offline-plan.ts');
  const { machines, steps, region } = planZoneOffline(spec);
  result.machines = machines.map(({ name, role, instanceType, availabilityZone }) => ({
    name,
    role,
    instanceType,
    availabilityZone,
  }));
  result.costs = monthlyCosts(steps, region, prices);
  const { scalingRangeOf } = await import('../../domain/plans/zone/scaling.ts');
  const scaling = scalingRangeOf(spec, result.costs, prices);
  if (scaling) result.scaling = scaling;
}
