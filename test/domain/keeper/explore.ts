/** Explores the state space of the lock model, exhaustively or at random. */
import type { Step, World } from './model.ts';

export interface ExplorationResult {
  readonly states: number;
  /** The length of the longest path that was explored. */
  readonly depth: number;
  /** True if every reachable state was visited. */
  readonly isAll: boolean;
  /** The steps that lead to a violation, followed by its description. */
  readonly wrong?: readonly string[];
}

interface Path {
  readonly world: World;
  readonly what: string;
  readonly before: Path | undefined;
}

type Steps = (world: World) => Iterable<Step>;
type ViolationCheck = (world: World) => string | undefined;

/** Visits every state within `depth` steps once, breadth first. */
export function exploreAll(
  begin: World,
  steps: Steps,
  findViolation: ViolationCheck,
  depth: number,
): ExplorationResult {
  const seen = new Set([keyOf(begin)]);
  let frontier: Path[] = [{ world: begin, what: '', before: undefined }];
  let level = 0;
  while (level < depth && frontier.length > 0) {
    level += 1;
    const next: Path[] = [];
    for (const before of frontier) {
      for (const [what, world] of steps(before.world)) {
        const key = keyOf(world);
        if (seen.has(key)) continue;
        seen.add(key);
        const path = { world, what, before };
        const wrong = findViolation(world);
        if (wrong !== undefined)
          return { states: seen.size, depth: level, isAll: false, wrong: traceOf(path, wrong) };
        next.push(path);
      }
    }
    frontier = next;
  }
  return { states: seen.size, depth: level, isAll: frontier.length === 0 };
}

/** Follows long random paths. `draw` returns a number in [0, 1). */
export function exploreRandomly(
  begin: World,
  steps: Steps,
  findViolation: ViolationCheck,
  {
    courses,
    length,
    draw,
  }: { readonly courses: number; readonly length: number; readonly draw: () => number },
): ExplorationResult {
  let states = 0;
  for (let n = 0; n < courses; n++) {
    let path: Path = { world: begin, what: '', before: undefined };
    for (let level = 1; level <= length; level++) {
      const possible = [...steps(path.world)];
      const drawn = possible[Math.floor(draw() * possible.length)];
      if (drawn === undefined) break;
      const [what, world] = drawn;
      path = { world, what, before: path };
      states += 1;
      const wrong = findViolation(world);
      if (wrong !== undefined) return { states, depth: level, isAll: false, wrong: traceOf(path, wrong) };
    }
  }
  return { states, depth: length, isAll: false };
}

function traceOf(end: Path, wrong: string): string[] {
  const steps = [];
  for (let at: Path | undefined = end; at?.before !== undefined; at = at.before) steps.unshift(at.what);
  return [...steps.map((what, n) => `${String(n + 1).padStart(3)}. ${what}`), `     ${wrong}`];
}

/** A key that is equal for states that differ only in the order of their attempts and grants. */
function keyOf({ attempts, grants, ...world }: World): string {
  const sorted = (all: readonly object[]) => [...new Set(all.map((one) => JSON.stringify(one)))].toSorted();
  return JSON.stringify([world, sorted(attempts), sorted(grants)]);
}
