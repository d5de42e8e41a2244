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
import { CODE_ROOT, installedDependencies, modulePath, modulesIn } from '../../bin/installation.ts';
import { AGENTS } from '../../domain/agents.ts';
import type { Agents } from '../../domain/machines/agent.ts';
import { agentUnits, agentUsers } from '../../machine/agent-files.ts';
import { cacheRoot, writableCacheFolder } from '../../toolchain/cache-folder.ts';
import { bundlePrograms, PROTOCOL } from './bundle-programs.ts';

const BUNDLERS = ['clients/recipes/bundle-agents.ts', 'clients/recipes/bundle-programs.ts'];

/** Programs that run on machines: name of the program and the module it begins in. */
export const programsOf = (agents: Agents): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(agents).flatMap(([name, { program }]) => (program === undefined ? [] : [[name, program]])),
  );

/** Started by others than systemd, and so no agents. */
const ASKED = { 'ecr-credentials': 'agents/ecr-credentials.ts' };

const TARGETS = { x86_64: 'x86_64-unknown-linux-gnu', arm64: 'aarch64-unknown-linux-gnu' } as const;

export interface BundleOptions {
  /** Folder of caches; the bundle is kept there under the hash of its sources. */
  readonly cache?: string;
  readonly architecture?: keyof typeof TARGETS;
  /** Default: those of the table of agents. Paths are relative to the checkout or absolute. */
  readonly programs?: Readonly<Record<string, string>>;
}

/**
 * Bundles the programs of machines into a folder that needs nothing but Node: the tool `zonewright-agents`. The same
 * sources give the same bytes.
 *
 * @returns path of the folder: `<program>.mjs` and what they load; the agents' units in `units/`, and `users.conf`
 */
export async function bundleAgents(options: BundleOptions = {}): Promise<string> {
  const { programs = { ...programsOf(AGENTS), ...ASKED }, architecture = 'x86_64' } = options;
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
  ...Object.entries(agentUnits(AGENTS)).map(([unit, contents]) => ({ name: `units/${unit}`, contents })),
  { name: 'users.conf', contents: agentUsers(AGENTS) },
];

/** Of everything that can be bundled: looking at it takes no time, bundling takes seconds. */
function sourcesHash(programs: Readonly<Record<string, string>>, architecture: string): string {
  const own = modulesIn(['agents', 'activities', 'connections', 'domain', 'machine', 'workers']);
  const files = [...own, ...Object.values(programs), ...BUNDLERS];
  const hash = createHash('sha256').update(JSON.stringify([architecture, programs, installedDependencies()]));
  for (const file of files) {
    const text = readFileSync(modulePath(file));
    hash.update(`${file.replace(CODE_ROOT, '')}:${text.length}:`).update(text);
  }
  return hash.digest('hex').slice(0, 16);
}

/** Files that programs load while they run: path in the folder, and where it is now. */
function copiedFiles(architecture: keyof typeof TARGETS): readonly (readonly [to: string, from: string])[] {
  const worker = createRequire(import.meta.url).resolve('@temporalio/worker');
  const bridge = createRequire(worker).resolve('@temporalio/core-bridge');
  const etcd = createRequire(import.meta.url).resolve('etcd3');
  // The bridge's path is relative to the module that loads it, which is now the bundle.
  const native = join('releases', TARGETS[architecture], 'index.node');
  return [
    [native, join(dirname(bridge), native)],
    ...['rpc', 'kv', 'auth'].map(
      (name) => [`${PROTOCOL}/${name}.proto`, join(dirname(etcd), `../proto/${name}.proto`)] as const,
    ),
  ];
}

function moveIntoPlace(partial: string, folder: string): void {
  try {
    renameSync(partial, folder);
  } catch (error) {
    // Another run was quicker; its bytes are the same.
    rmSync(partial, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
}
