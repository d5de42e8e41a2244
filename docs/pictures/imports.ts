/** The project's own imports, read from its code: what the picture of its rooms is drawn from. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path/posix';

const ROOT = join(import.meta.dirname, '../..');
/** Folders of code that ships, each a room. */
export const ROOMS = [
  ...(['clients', 'workers', 'workflows', 'activities', 'connections'] as const),
  ...(['machine', 'agents', 'sandbox', 'toolchain', 'domain'] as const),
] as const;
export type Room = (typeof ROOMS)[number];

export interface Import {
  readonly from: string;
  readonly to: string;
  /** True where nothing is loaded for it. */
  readonly typeOnly: boolean;
}

export type Edge = readonly [from: string, to: string];

const IMPORT = /(?:^(?:import|export)( type)?[^;'"]*? from |\bimport\()\s*'(\.[^']+\.ts)'/gm;

export const readFiles = (): readonly string[] =>
  globSync(`{${ROOMS.join()}}/**/*.ts`, { cwd: ROOT }).toSorted();

/** Every import of one file of the project by another, those that happen only when needed included. */
export const readImports = (): readonly Import[] =>
  readFiles().flatMap((from) =>
    [...readFileSync(join(ROOT, from), 'utf8').matchAll(IMPORT)].map(([, type, path = '']) => ({
      from,
      to: join(from, '..', path),
      typeOnly: type !== undefined,
    })),
  );

/** Names that import themselves by way of others, each with those it stands in a circle with. */
export function circles(edges: readonly Edge[]): ReadonlyMap<string, readonly string[]> {
  const next = Map.groupBy(edges, ([from]) => from);
  const reached = new Map([...next.keys()].map((name) => [name, reach(name, next)]));
  return new Map(
    [...reached].flatMap(([name, all]) =>
      all.has(name) ? [[name, [...all].filter((other) => reached.get(other)?.has(name)).toSorted()]] : [],
    ),
  );
}

function reach(start: string, next: ReadonlyMap<string, readonly Edge[]>): ReadonlySet<string> {
  const seen = new Set<string>();
  const open = [start];
  for (let at = open.pop(); at !== undefined; at = open.pop()) {
    for (const [, to] of next.get(at) ?? []) {
      if (seen.has(to)) continue;
      seen.add(to);
      open.push(to);
    }
  }
  return seen;
}
