import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CODE_ROOT, installedDependencies, modulePath, listModulesIn } from '../bin/installation.ts';
import { cacheRoot, writableCacheFolder } from '../toolchain/cache-folder.ts';
import { writeAtomically } from '../connections/atomic-write.ts';
import { withPortableModuleNames } from './module-names.ts';

/** Path of the workflow interceptor that every bundle needs. Without it, a query can leave an operation stuck for good. */
export const QUERY_GUARD_INTERCEPTOR_PATH = modulePath('workflows/runtime/query-guard.ts');
export const CLOSING_GUARD_INTERCEPTOR_PATH = modulePath('workflows/runtime/closing-guard.ts');
export const SIGNAL_GUARD_INTERCEPTOR_PATH = modulePath('workflows/runtime/signal-guard.ts');
export const REVIVAL_GUARD_INTERCEPTOR_PATH = modulePath('workflows/runtime/revival-guard.ts');
const TRACING = modulePath('workflows/runtime/tracing.ts');
const BUNDLERS = ['workers/bundle.ts', 'workers/module-names.ts', 'bin/installation.ts'];

/** The folder that caches workflow bundles. It is outside the checkout; each bundle is named by the hash of its sources. */
const cacheFolder = (): string => join(cacheRoot(), 'bundles');

function contentHash(interceptors: readonly string[]): string {
  const hash = createHash('sha256').update(installedDependencies().join());
  const files = [...listModulesIn(['workflows', 'domain', 'machine']), ...BUNDLERS, ...interceptors];
  for (const file of files.toSorted()) {
    hash.update(file).update(readFileSync(modulePath(file)));
  }
  return hash.digest('hex').slice(0, 32);
}

const pathOf = (interceptors: readonly string[]): string =>
  join(cacheFolder(), `workflows-${contentHash(interceptors)}.js`);

/**
 * Returns the path of the workflow bundle, which is built once and shared by workers and tests. The build runs in a child
 * process, because the bundler leaves 250 MB allocated in the process that runs it.
 *
 * @param interceptors additional workflow interceptor modules, relative to the checkout
 * @param onBuild called if the bundle is not cached
 */
export async function workflowBundle(
  interceptors: readonly string[] = [],
  onBuild?: () => void,
): Promise<{ readonly codePath: string }> {
  const codePath = pathOf(interceptors);
  if (existsSync(codePath)) return { codePath };
  onBuild?.();
  writableCacheFolder(cacheFolder());
  // The bundler reads settings from its working directory, so that must not be the caller's.
  const { stdout } = await promisify(execFile)(process.execPath, [import.meta.filename, ...interceptors], {
    cwd: CODE_ROOT,
  });
  return { codePath: stdout.trim() };
}

async function build(interceptors: readonly string[]): Promise<string> {
  const codePath = pathOf(interceptors);
  if (existsSync(codePath)) return codePath;
  writableCacheFolder(cacheFolder());
  const { bundleWorkflowCode } = await import('@temporalio/worker');
  const { code } = await bundleWorkflowCode({
    workflowsPath: modulePath('workflows/index.ts'),
    workflowInterceptorModules: [
      QUERY_GUARD_INTERCEPTOR_PATH,
      CLOSING_GUARD_INTERCEPTOR_PATH,
      SIGNAL_GUARD_INTERCEPTOR_PATH,
      TRACING,
      REVIVAL_GUARD_INTERCEPTOR_PATH,
      ...interceptors.map(modulePath),
    ],
    preloadModules: [modulePath('workflows/runtime/shared-modules.ts')],
    failureConverterPath: modulePath('workflows/runtime/failure-converter.ts'),
    // Stack traces need only the positions. A worker would keep several copies of the sources in memory.
    webpackConfigHook: (config) =>
      withPortableModuleNames({ ...config, devtool: 'inline-nosources-source-map' }),
    logger: { ...quiet, error: (message: string) => process.stderr.write(`${message}\n`) },
  });
  writeAtomically(codePath, code);
  return codePath;
}

const nothing = (): void => undefined;
const quiet = { log: nothing, trace: nothing, debug: nothing, info: nothing, warn: nothing };

if (import.meta.main) process.stdout.write(`${await build(process.argv.slice(2))}\n`);
