/** Reads the import graph of the product's source, for the architecture diagram and the tests against cycles. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path/posix';
import { LAYERS } from '../../oxlint.config.ts';

const ROOT = join(import.meta.dirname, '../..');

export const TOP_LEVEL_FOLDERS: readonly string[] = Object.keys(LAYERS);

export interface Import {
  readonly from: string;
  readonly to: string;
  /** True for `import type`, which loads no code. */
  readonly typeOnly: boolean;
}

export type Edge = readonly [from: string, to: string];

const IMPORT = /(?:^(?:import|export)( type)?[^;'"]*? from |\bimport\()\s*'(\.[^']+\.ts)'/gm;

/** Returns every import of one source file by another, including dynamic imports. */
export const readImports = (): readonly Import[] =>
  globSync(`{${TOP_LEVEL_FOLDERS.join()}}/**/*.ts`, { cwd: ROOT })
    .toSorted()
    .flatMap((from) =>
      [...readFileSync(join(ROOT, from), 'utf8').matchAll(IMPORT)].map(([, type, path = '']) => ({
        from,
        to: join(from, '..', path),
        typeOnly: type !== undefined,
      })),
    );

export const topLevelFolder = (path: string): string => path.split('/')[0] ?? '';

/** Returns the imports between the direct subfolders of a top-level folder. */
export function subfolderImports(imports: readonly Import[], folder: string): readonly Edge[] {
  const subfolder = (path: string): string | undefined =>
    topLevelFolder(path) === folder ? path.split('/').slice(1, -1)[0] : undefined;
  return imports.flatMap(({ from, to }): Edge[] => {
    const importer = subfolder(from);
    const imported = subfolder(to);
    return importer && imported && importer !== imported ? [[importer, imported]] : [];
  });
}

/** Maps each node that is part of a cycle to all nodes of that cycle. */
export function findCycles(edges: readonly Edge[]): ReadonlyMap<string, readonly string[]> {
  const outgoing = Map.groupBy(edges, ([from]) => from);
  const reachable = new Map([...outgoing.keys()].map((name) => [name, reachableFrom(name, outgoing)]));
  return new Map(
    [...reachable].flatMap(([name, all]) =>
      all.has(name) ? [[name, [...all].filter((other) => reachable.get(other)?.has(name)).toSorted()]] : [],
    ),
  );
}

function reachableFrom(start: string, outgoing: ReadonlyMap<string, readonly Edge[]>): ReadonlySet<string> {
  const visited = new Set<string>();
  const pending = [start];
  for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
    for (const [, to] of outgoing.get(node) ?? []) {
      if (visited.has(to)) continue;
      visited.add(to);
      pending.push(to);
    }
  }
  return visited;
}
