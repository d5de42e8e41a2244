/** Determines whether test files need root, and which tools they need. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { prefetchRecipeTools } from '../../clients/cli/shared/tools.ts';
import { readZoneSpec } from '../../clients/zones/read-spec.ts';
import {
  obtainAllTools,
  obtainOptionalTool,
  OPTIONAL_TOOLS,
  createProgressEstimator,
  getToolStatuses,
  TOOLS,
  type ToolName,
} from '../../toolchain/index.ts';
import { absolute, type TestFile } from './files.ts';

/** Unit tests that create namespaces. */
const UNIT_TESTS_WITH_ROOT =
  /^test\/agents\/(alerts|api-proxy|control-plane|kept-logs|network-policy)\.test\.ts$/;
/** Files of the later stages that start no sandbox, or that skip the tests which do. */
const OTHERS_WITHOUT_ROOT =
  /^test\/(sandbox\/(kernel-limits|load|metadata)|services\/hollow|system\/(bad-input|temporal-cluster))\.test\.ts$/;

const SANDBOX_TOOLS = [
  'debian-packages',
  'base-root',
  'temporal',
  'moto',
  'versitygw',
  'coredns',
  'unbound',
] as const;
/** Only root can obtain these. */
const ROOT_TOOLS: readonly ToolName[] = ['base-root', 'debian-packages'];

const needsRoot = ({ path, stage }: TestFile): boolean =>
  stage === 'unit' ? UNIT_TESTS_WITH_ROOT.test(path) : !OTHERS_WITHOUT_ROOT.test(path);
const usesSandbox = (file: TestFile): boolean => file.stage !== 'unit' && needsRoot(file);

/**
 * The tools that a file needs: those of the sandbox if it uses one, and the tool names that are quoted in the file and
 * in its fixtures where they obtain tools. A tool that this misses is still obtained by the test that asks for it.
 */
export function toolsOf(root: string, file: TestFile): ToolName[] {
  // These test the toolchain itself, and name tools that they never run.
  if (file.path.startsWith('test/toolchain/')) return [];
  const tools = new Set<ToolName>(usesSandbox(file) ? SANDBOX_TOOLS : []);
  const isFixture = (path: string) =>
    ['test/', 'docs/pictures/'].some((folder) => path.startsWith(join(root, folder))) &&
    !path.startsWith(join(root, 'test/runner/')) &&
    existsSync(path);
  const sources = new Set([absolute(root, file)]);
  for (const source of sources) {
    const text = readFileSync(source, 'utf8');
    for (const [, imported = ''] of text.matchAll(/ from '(\.[^']+\.ts)';$/gm)) {
      const path = join(dirname(source), imported);
      if (isFixture(path)) sources.add(path);
    }
    if (
      !/^import \{[^}]*\b(obtain(ToolByName|AllTools|OptionalTool)|skipWithout\w*)\b[^}]*\} from/m.test(text)
    )
      continue;
    for (const [, word = ''] of text.matchAll(/'([\w-]+)'/g))
      if (Object.hasOwn(TOOLS, word)) tools.add(word as ToolName);
  }
  return [...tools];
}

/** The files that a user other than root cannot run, each with the reason. */
export async function skippedWithoutRoot(
  root: string,
  files: readonly TestFile[],
): Promise<Map<string, string>> {
  const missing = (await getToolStatuses()).filter(
    ({ name, located }) => ROOT_TOOLS.includes(name) && !located,
  );
  const skipped = new Map<string, string>();
  for (const file of files) {
    const tool = missing.find(({ name }) => toolsOf(root, file).includes(name));
    if (needsRoot(file)) skipped.set(file.path, 'needs root');
    else if (tool) skipped.set(file.path, `needs root to obtain the tool ${tool.name}`);
  }
  return skipped;
}

/**
 * Obtains the tools of these files before they run, so that no test spends its time limit on a download or a build.
 * @throws when a tool that is not optional cannot be obtained
 */
export async function obtainTools(
  root: string,
  files: readonly TestFile[],
  { isRoot, print }: { readonly isRoot: boolean; readonly print: (text: string) => void },
): Promise<void> {
  const names = [...new Set(files.flatMap((file) => toolsOf(root, file)))];
  const required = names.filter((name) => !OPTIONAL_TOOLS.includes(name));
  // curl, openssl and the like, which tests call by name.
  if (isRoot) required.push('test-packages');
  const onProgress = createProgressEstimator((line) => print(`tools: ${line}`));
  await obtainAllTools(required, { onProgress });
  if (files.some(usesSandbox))
    await prefetchRecipeTools(await readZoneSpec(join(root, 'test/zone/zone.yaml')), onProgress);
  for (const name of names.filter((one) => OPTIONAL_TOOLS.includes(one))) {
    const tool = await obtainOptionalTool(name);
    if ('unavailable' in tool)
      print(`tools: the tests that need ${name} will be skipped: ${tool.unavailable}`);
  }
}
