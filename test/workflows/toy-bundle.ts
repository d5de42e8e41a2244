import { bundleWorkflowCode } from '@temporalio/worker';
import { createHash } from 'node:crypto';
import { existsSync, globSync, mkdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import {
  CLOSING_GUARD_INTERCEPTOR_PATH,
  QUERY_GUARD_INTERCEPTOR_PATH,
  REVIVAL_GUARD_INTERCEPTOR_PATH,
} from '../../workers/bundle.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';

const root = join(import.meta.dirname, '../..');
const SOURCES = [
  '{workflows,domain}/**/*.ts',
  'clients/library/workflow.ts',
  'test/workflows/**/toys*.ts',
  'package-lock.json',
];
const nothing = (): void => undefined;
const quiet = { log: nothing, trace: nothing, debug: nothing, info: nothing, warn: nothing };

/** Path of the bundle of a file of toy operations, built once for this code and shared by the test files. */
export async function toyBundle(
  entry = 'test/workflows/toys.ts',
  interceptors = [QUERY_GUARD_INTERCEPTOR_PATH],
): Promise<{ readonly codePath: string }> {
  const workflowInterceptorModules = [
    ...interceptors,
    CLOSING_GUARD_INTERCEPTOR_PATH,
    REVIVAL_GUARD_INTERCEPTOR_PATH,
  ];
  const hash = createHash('sha256')
    .update(entry)
    .update(workflowInterceptorModules.map((path) => relative(root, path)).join());
  for (const file of globSync(SOURCES, { cwd: root }).toSorted()) {
    hash.update(file).update(readFileSync(join(root, file)));
  }
  for (const path of workflowInterceptorModules) hash.update(readFileSync(path));
  const folder = join(cacheRoot(), 'bundles');
  const codePath = join(folder, `toys-${hash.digest('hex').slice(0, 32)}.js`);
  if (existsSync(codePath)) return { codePath };
  const logger = { ...quiet, error: (message: string) => process.stderr.write(`${message}\n`) };
  const workflowsPath = join(root, entry);
  const { code } = await bundleWorkflowCode({ workflowsPath, workflowInterceptorModules, logger });
  mkdirSync(folder, { recursive: true });
  writeAtomically(codePath, code);
  return { codePath };
}
