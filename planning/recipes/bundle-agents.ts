import { createHash, randomUUID } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { CODE_ROOT, installedDependencies, modulePath, listModulesIn } from '../../bin/installation.ts';
import { AGENTS } from '../../domain/agents.ts';
import type { Agents } from '../../domain/machines/agent.ts';
import { HAPROXY_WATCHDOG } from '../../domain/machines/haproxy.ts';
import { pythonProgram } from '../../machine/python.ts';
import { renderAgentUnitFiles, renderAgentSysusersFile } from '../../machine/agent-files.ts';
import { cacheRoot, writableCacheFolder } from '../../toolchain/cache-folder.ts';
import { bundlePrograms, ETCD_PROTO_FOLDER } from './bundle-programs.ts';

const BUNDLERS = ['planning/recipes/bundle-agents.ts', 'planning/recipes/bundle-programs.ts'];

/** Maps each agent program's name to its entry module. */
export const agentEntryModules = (agents: Agents): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(agents).flatMap(([name, { program }]) => (program === undefined ? [] : [[name, program]])),
  );

/** Programs that are bundled for machines but are not agents, because they run only on demand. */
const ON_DEMAND_PROGRAMS = {
  'ecr-credentials': 'agents/ecr-credentials.ts',
  'stop-pods': 'agents/stop-pods.ts',
};

const TARGETS = { x86_64: 'x86_64-unknown-linux-gnu', arm64: 'aarch64-unknown-linux-gnu' } as const;

export interface BundleOptions {
  /** Cache folder. The bundle is stored in it under the hash of its sources. */
  readonly cache?: string;
  readonly architecture?: keyof typeof TARGETS;
  /** Entry modules keyed by program name, absolute or relative to the checkout. Default: the built-in programs. */
  readonly programs?: Readonly<Record<string, string>>;
}

/**
 * Bundles the programs that run on machines into a folder that needs only Node: the recipe tool `zonewright-agents`.
 * The output is reproducible.
 *
 * @returns the folder, which holds `<program>.mjs` and their runtime files, systemd units in `units/`, and `users.conf`
 */
export async function bundleAgents(options: BundleOptions = {}): Promise<string> {
  const { programs = { ...agentEntryModules(AGENTS), ...ON_DEMAND_PROGRAMS }, architecture = 'x86_64' } =
    options;
  const cache = options.cache ?? cacheRoot();
  const folder = join(cache, 'agents', sourcesHash(programs, architecture));
  if (existsSync(folder)) return folder;
  writableCacheFolder(dirname(folder));
  const outputs = await bundlePrograms(programs);
  const partial = `${folder}.${randomUUID()}.partial`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  mkdirSync(join(partial, 'units'));
  for (const { name, contents } of [...outputs, ...unitFiles()]) writeFileSync(join(partial, name), contents);
  for (const [to, from] of copiedFiles(architecture)) {
    mkdirSync(dirname(join(partial, to)), { recursive: true });
    copyFileSync(from, join(partial, to));
  }
  moveIntoPlace(partial, folder);
  return folder;
}

const unitFiles = (): readonly { readonly name: string; readonly contents: string }[] => [
  ...Object.entries(renderAgentUnitFiles(AGENTS)).map(([unit, contents]) => ({
    name: `units/${unit}`,
    contents,
  })),
  { name: 'users.conf', contents: renderAgentSysusersFile(AGENTS) },
  { name: HAPROXY_WATCHDOG, contents: pythonProgram('haproxy-watchdog') },
];

/** Hashes every source that could be bundled, as the cache key. Hashing is fast, while bundling takes seconds. */
function sourcesHash(programs: Readonly<Record<string, string>>, architecture: string): string {
  const own = listModulesIn(['agents', 'activities', 'connections', 'domain', 'machine', 'workers']);
  const files = [...own, ...Object.values(programs), ...BUNDLERS];
  const hash = createHash('sha256').update(JSON.stringify([architecture, programs, installedDependencies()]));
  hash.update(pythonProgram('haproxy-watchdog'));
  for (const file of files) {
    const text = readFileSync(modulePath(file));
    hash.update(`${file.replace(CODE_ROOT, '')}:${text.length}:`).update(text);
  }
  return hash.digest('hex').slice(0, 16);
}

/** Files that the programs load at runtime, as pairs of destination in the bundle and source path. */
function copiedFiles(architecture: keyof typeof TARGETS): readonly (readonly [to: string, from: string])[] {
  const worker = createRequire(import.meta.url).resolve('@temporalio/worker');
  const bridge = createRequire(worker).resolve('@temporalio/core-bridge');
  const etcd = createRequire(import.meta.url).resolve('etcd3');
  // The bridge's path is relative to the module that loads it, which is now the bundle.
  const native = join('releases', TARGETS[architecture], 'index.node');
  return [
    [native, join(dirname(bridge), native)],
    ...['rpc', 'kv', 'auth'].map(
      (name) =>
        [`${ETCD_PROTO_FOLDER}/${name}.proto`, join(dirname(etcd), `../proto/${name}.proto`)] as const,
    ),
  ];
}

function moveIntoPlace(partial: string, folder: string): void {
  try {
    renameSync(partial, folder);
  } catch (error) {
    // A concurrent run finished first, with identical output.
    rmSync(partial, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
}
