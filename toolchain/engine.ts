/** Obtains one tool from its environment variable, PATH or the cache, or else from the first package that builds. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createToolBuildContext } from './build-context.ts';
import { CacheError, writableCacheFolder } from './cache-folder.ts';
import { ensureCacheFolder, cacheFolderOfPackage } from './cache.ts';
import { NoMicromambaError } from './conda.ts';
import { DebianError, installPackages, missingPackages } from './debian.ts';
import { executablesOnPath, findAcceptedProgramOnPath } from './on-path.ts';
import { isThisPlatform, type Platform, platformName, thisPlatform } from './platform.ts';
import {
  type BuildContext,
  ChecksumError,
  type ObtainOptions,
  type ToolPackage,
  PROGRESS_READY,
  type Tool,
  ToolUnavailableError,
  PROGRESS_QUEUED,
} from './tool.ts';

export type ToolOrigin = 'environment' | 'path' | 'cache' | 'system';
export interface ToolLocation {
  readonly origin: ToolOrigin;
  readonly path: string;
  /** The version, if known. It can differ from the tool's preferred version. */
  readonly version?: string;
}
type Lookup = (name: string) => Tool | undefined;

/** The variable that overrides a tool's path: `ZONEWRIGHT_ETCD`, or `ZONEWRIGHT_ETCD_LINUX_ARM64` for another platform. */
export function envVariableForToolPath(tool: string, platform: Platform = thisPlatform()): string {
  const name = isThisPlatform(platform) ? tool : `${tool}-${platformName(platform)}`;
  return `ZONEWRIGHT_${name.toUpperCase().replaceAll(/[-.]/g, '_')}`;
}

/**
 * Finds a tool, or else downloads or builds it.
 *
 * @param lookup resolves the tool's build dependencies by name
 * @returns absolute path of the executable, file or folder
 * @throws {ToolUnavailableError}
 * @throws {CacheError}
 */
export async function obtainTool(tool: Tool, lookup: Lookup, options: ObtainOptions = {}): Promise<string> {
  const { context, close } = contextFor(tool, lookup, options);
  try {
    return (await locate(tool, context, options.pinned))?.path ?? (await make(tool, context, options));
  } finally {
    close();
  }
}

/** Finds the tool without downloading or building anything. */
export async function locateTool(tool: Tool, lookup: Lookup): Promise<ToolLocation | undefined> {
  const { context, close } = contextFor(tool, lookup, { onProgress: () => {} });
  try {
    return await locate(tool, context);
  } finally {
    close();
  }
}

async function locate(tool: Tool, context: BuildContext, pinned = false): Promise<ToolLocation | undefined> {
  const named = fromEnvironment(tool, context.platform);
  if (named) return { origin: 'environment', path: named };
  const runsHere = isThisPlatform(context.platform);
  const onPath =
    tool.onPath && runsHere && !pinned ? await findAcceptedProgramOnPath(tool.onPath) : undefined;
  if (onPath) return { origin: 'path', ...onPath };
  const { source } = tool;
  if (source.kind === 'apt') {
    const isInstalled =
      runsHere && existsSync(source.file) && (await missingPackages(source.packages)).length === 0;
    return isInstalled ? { origin: 'system', path: source.file } : undefined;
  }
  for (const candidate of source.packages) {
    const path = join(await folderOf(candidate, context), source.file);
    if (existsSync(path)) return { origin: 'cache', path, version: candidate.version };
  }
  return undefined;
}

function fromEnvironment(tool: Tool, platform: Platform): string | undefined {
  const variable = envVariableForToolPath(tool.name, platform);
  const path = process.env[variable];
  if (!path) return undefined;
  if (existsSync(path)) return path;
  throw new ToolUnavailableError(
    tool,
    [`${variable} names "${path}", which does not exist`],
    `correct or unset ${variable}`,
  );
}

/** Builds in progress in this process. Tools that share a package also share its build. */
const inProgress = new Map<string, Promise<string>>();

async function make(tool: Tool, context: BuildContext, options: ObtainOptions): Promise<string> {
  const { source } = tool;
  const names = source.kind === 'apt' ? source.packages : source.packages.map(({ name }) => name);
  const key = JSON.stringify([names, tool.version, context.platform]);
  const folder = inProgress.getOrInsertComputed(key, () =>
    tryEachSource(tool, context, options).finally(() => inProgress.delete(key)),
  );
  return join(await folder, source.file);
}

/** Tries the tool's sources in order until one succeeds. @returns the folder that its `file` is relative to */
async function tryEachSource(tool: Tool, context: BuildContext, options: ObtainOptions): Promise<string> {
  const { source } = tool;
  const attempts =
    source.kind === 'apt'
      ? [{ from: 'Debian', run: () => install(source.packages, source.seconds, context).then(() => '/') }]
      : source.packages.map((candidate) => ({
          from: candidate.from,
          run: () => makePackage(candidate, context),
        }));
  const causes: string[] = [];
  let needsInstallation = attempts.length === 0;
  for (const { from, run } of attempts) {
    try {
      const folder = await run();
      context.report(PROGRESS_READY);
      return folder;
    } catch (error) {
      if (context.signal?.aborted || error instanceof CacheError) throw error;
      causes.push(`${from}: ${error instanceof Error ? error.message : String(error)}`);
      needsInstallation =
        error instanceof DebianError ||
        error instanceof NoMicromambaError ||
        (error instanceof ToolUnavailableError && error.needsInstallation);
      // A wrong checksum can mean tampering, so report it instead of falling back to the next source.
      if (error instanceof ChecksumError) break;
    }
  }
  throw new ToolUnavailableError(
    tool,
    causes,
    adviceFor(tool, context.platform, options.pinned),
    needsInstallation,
  );
}

async function install(packages: readonly string[], seconds: number, context: BuildContext): Promise<void> {
  mustRunHere(context.platform);
  context.report(PROGRESS_QUEUED, seconds);
  await installPackages(packages, context);
}

function mustRunHere(platform: Platform): void {
  if (isThisPlatform(platform)) return;
  throw new Error(
    `needs a ${platformName(platform)} computer, and this one is ${platformName(thisPlatform())}`,
  );
}

/** Downloads or builds a package unless it is cached. @returns the package's folder in the cache */
async function makePackage(candidate: ToolPackage, context: BuildContext): Promise<string> {
  if (candidate.crossPlatform !== true) mustRunHere(context.platform);
  const folder = await folderOf(candidate, context);
  writableCacheFolder(dirname(folder));
  context.report(PROGRESS_QUEUED, candidate.seconds);
  await ensureCacheFolder(folder, {
    make: (partial) => candidate.make(partial, context, folder),
    onWait: (pid) => context.report(`waiting for process ${pid}, which is already obtaining this tool`),
    signal: context.signal,
  });
  return folder;
}

const folderOf = async (candidate: ToolPackage, context: BuildContext): Promise<string> =>
  cacheFolderOfPackage(candidate.name, candidate.version, [
    platformName(context.platform),
    candidate.from,
    ...(await candidate.cacheKey(context)),
  ]);

/** Returns the advice for a tool that could not be obtained, listing only the fixes that would take effect. */
function adviceFor(tool: Tool, platform: Platform, pinned = false): string {
  const { source, onPath } = tool;
  const runsHere = isThisPlatform(platform);
  const ways: string[] = [];
  if (source.kind === 'apt' && runsHere)
    ways.push(`run "apt-get install ${source.packages.join(' ')}" as root`);
  const isOnConda = source.kind === 'packages' && source.packages.some(({ from }) => from === 'conda-forge');
  if (isOnConda && executablesOnPath('micromamba').length === 0) ways.push('install micromamba');
  if (onPath && runsHere && !pinned) ways.push(`put ${onPath.command} ${tool.version} on PATH`);
  ways.push(`set ${envVariableForToolPath(tool.name, platform)} to the path of your own copy`);
  return ways.join(', or ');
}

/** Creates a tool's build context. Its build dependencies are for the host, whatever platform the tool targets. */
const contextFor = (
  tool: Tool,
  lookup: Lookup,
  options: ObtainOptions,
): ReturnType<typeof createToolBuildContext> =>
  createToolBuildContext(tool, options, async (name) => {
    const needed = lookup(name);
    if (!needed) throw new Error(`it needs the unknown tool "${name}"`);
    return obtainTool(needed, lookup, { ...options, platform: thisPlatform(), pinned: false });
  });
