/** Determines whether test files need root, and which tools they need. */
import { join } from 'node:path';
import { prefetchRecipeTools } from '../../clients/cli/shared/tools.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { obtainOptionalTool, OPTIONAL_TOOLS } from '../../toolchain/development/optional.ts';
import {
  obtainAllTools,
  createProgressEstimator,
  obtainToolByName,
  ToolUnavailableError,
  type ObtainOptions,
  TOOLS,
  type ToolName,
} from '../../toolchain/index.ts';
import type { TestFile } from './files.ts';
import { readWithFixtures } from './inputs.ts';

/** Unit tests that create namespaces or listen on port 53. */
const UNIT_TESTS_WITH_ROOT =
  /^test\/(agents\/(alerts|api-proxy|control-plane|kept-logs|network-policy)|ingress\/\w+|clients\/slack\/(second-person|workflows))\.test\.ts$/;
/** Files of the later stages that start no sandbox, or that skip the tests which do. */
const OTHERS_WITHOUT_ROOT =
  /^test\/(faults\/sweeps|releases\/same-script|sandbox\/(kernel-limits|load|metadata)|services\/(hollow|bad-releases)|system\/(bad-input|light-demo|temporal-cluster))\.test\.ts$/;

/** These boot the Kubernetes that `init` writes, which may have to be built from source. */
const WITH_DEFAULT_KUBERNETES =
  /^test\/(system\/(aws-guide|control-plane|no-domain|own-machine|self-test|unattended)|zone\/(small-zone|conformance.*))\.test\.ts$/;

const SANDBOX_TOOLS = [
  'debian-packages',
  'base-root',
  'temporal',
  'moto',
  'versitygw',
  'coredns',
  'unbound',
] as const;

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
  const texts = [...readWithFixtures(root, file.path).values()];
  for (const text of texts) {
    if (
      !/^import \{[^}]*\b(obtain(ToolByName|AllTools|OptionalTool)|skipWithout\w*)\b[^}]*\} from/m.test(text)
    )
      continue;
    for (const [, word = ''] of text.matchAll(/'([\w-]+)'/g))
      if (Object.hasOwn(TOOLS, word)) tools.add(word as ToolName);
  }
  // One fixture starts both kinds of Temporal server, and only this one needs Java.
  if (
    !texts.some(
      (text) => !text.includes('function skippingServer') && /skippingServer|ToyRuntime\.open\b/.test(text),
    )
  )
    tools.delete('temporal-test-server');
  return [...tools];
}

/** The files that a user other than root cannot run, each with the reason. */
export const skippedWithoutRoot = (files: readonly TestFile[]): Map<string, string> =>
  new Map(files.filter(needsRoot).map(({ path }) => [path, 'needs root']));

/** Obtains tools without root. Returns the reason for each tool that needs a package which only root could install. */
async function obtainAsUser(
  names: readonly ToolName[],
  options: ObtainOptions,
): Promise<Map<ToolName, string>> {
  const missing = new Map<ToolName, string>();
  const obtain = (name: ToolName) =>
    obtainToolByName(name, options).catch((error: unknown) => {
      if (!(error instanceof ToolUnavailableError && error.needsInstallation)) throw error;
      missing.set(
        name,
        `needs the tool ${name}: ${/Debian: (.*)/.exec(error.message)?.[1] ?? error.message}`,
      );
    });
  await Promise.all(names.map(obtain));
  return missing;
}

/**
 * Obtains the tools of these files before they run, so that no test spends its time limit on a download or a build.
 * @returns the files that cannot run without root, each with the reason
 * @throws when a tool that is not optional cannot be obtained for any other reason
 */
export async function obtainTools(
  root: string,
  files: readonly TestFile[],
  { isRoot, print }: { readonly isRoot: boolean; readonly print: (text: string) => void },
): Promise<Map<string, string>> {
  const needs = files.flatMap((file) => toolsOf(root, file).map((name) => ({ name, path: file.path })));
  const names = [...new Set(needs.map(({ name }) => name))];
  const required = names.filter((name) => !OPTIONAL_TOOLS.includes(name));
  const onProgress = createProgressEstimator((line) => print(`tools: ${line}`));
  // test-packages has curl, openssl and the like, which tests call by name.
  if (isRoot) await obtainAllTools([...required, 'test-packages'], { onProgress });
  const missing = isRoot ? new Map<ToolName, string>() : await obtainAsUser(required, { onProgress });
  if (files.some(usesSandbox))
    await prefetchRecipeTools(await readZoneSpec(join(root, 'test/zone/zone.yaml')), onProgress);
  if (files.some(({ path }) => WITH_DEFAULT_KUBERNETES.test(path)))
    await obtainToolByName('kubelet', { kubernetes: DEFAULT_KUBERNETES_VERSION, pinned: true, onProgress });
  for (const name of names.filter((one) => OPTIONAL_TOOLS.includes(one))) {
    const tool = await obtainOptionalTool(name);
    if ('unavailable' in tool)
      print(`tools: the tests that need ${name} will be skipped: ${tool.unavailable}`);
  }
  return new Map(
    needs.filter(({ name }) => missing.has(name)).map(({ name, path }) => [path, missing.get(name)!]),
  );
}
