/** What the runner asks Git. Outside a repository, or about an unknown commit, there is no answer. */
import { execFileSync } from 'node:child_process';

function git(root: string, ...args: string[]): string | undefined {
  try {
    return execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim();
  } catch {
    return undefined;
  }
}

export const headCommit = (root: string): string | undefined => git(root, 'rev-parse', 'HEAD');

/** The commit that the branch shares with its upstream branch, or else the last commit. */
export const upstreamCommit = (root: string): string =>
  git(root, 'merge-base', 'HEAD', '@{upstream}') ?? 'HEAD';

/** The files of the working tree that differ from the commit, including untracked ones. */
export function changedSince(root: string, commit: string): Set<string> {
  const lists = [
    git(root, 'diff', '--name-only', commit),
    git(root, 'ls-files', '--others', '--exclude-standard'),
  ];
  return new Set(lists.flatMap((list) => (list ? list.split('\n') : [])));
}

/** ISO 8601, in UTC. */
export function timeOfCommit(root: string, commit: string): string | undefined {
  const time = git(root, 'show', '--no-patch', '--format=%cI', commit);
  return time && new Date(time).toISOString();
}
