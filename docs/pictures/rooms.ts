/** What the picture of the architecture shows: who imports whom among rooms, and among the folders of each. */
import { circles, readFiles, readImports, ROOMS, type Edge, type Room } from './imports.ts';

export interface Arrow {
  readonly from: Room;
  readonly to: Room;
  /** True where only types are known: the call goes through Temporal. */
  readonly typeOnly: boolean;
}

const roomOf = (path: string): Room => path.split('/')[0] as Room;
const folderOf = (path: string): string | undefined => path.split('/').slice(1, -1)[0];

/** Imports between rooms. Those of `domain` are left out, because every room has them, and so are those of `bin`. */
export function arrows(): readonly Arrow[] {
  const between = readImports().filter(
    ({ from, to }) => roomOf(from) !== roomOf(to) && roomOf(to) !== 'domain' && ROOMS.includes(roomOf(to)),
  );
  const pairs = Map.groupBy(between, ({ from, to }) => `${roomOf(from)} ${roomOf(to)}`);
  return [...pairs].map(([pair, all]) => {
    const [from, to] = pair.split(' ') as [Room, Room];
    return { from, to, typeOnly: all.every((one) => one.typeOnly) };
  });
}

/** Imports between the folders of a room. */
export const folderImports = (room: Room): readonly Edge[] =>
  readImports().flatMap(({ from, to }): Edge[] => {
    if (roomOf(from) !== room || roomOf(to) !== room) return [];
    const [importer, imported] = [folderOf(from), folderOf(to)];
    return importer && imported && importer !== imported ? [[importer, imported]] : [];
  });

/** Folders of a room in ranks: each knows folders of later ranks only. */
export function ranks(room: Room): readonly (readonly string[])[] {
  const edges = folderImports(room);
  const inCircle = circles(edges);
  const down = edges.filter(([from, to]) => !inCircle.get(from)?.includes(to));
  const rankOf = (folder: string): number =>
    Math.max(0, ...down.flatMap(([from, to]) => (to === folder ? [rankOf(from) + 1] : [])));
  const folders = readFiles().flatMap((path) => (roomOf(path) === room ? (folderOf(path) ?? []) : []));
  const ranked = Map.groupBy([...new Set(folders)], rankOf);
  return [...ranked].toSorted(([one], [other]) => one - other).map(([, names]) => names);
}
