/** Copies files between this computer and a zone's machine with OpenSSH's `scp`. */
import { spawn } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname, isAbsolute } from 'node:path';
import { text } from 'node:stream/consumers';
import { ClientError } from '../../connections/errors.ts';
import { waitForExit } from './foreground.ts';

export interface Copy {
  readonly node: string;
  readonly direction: 'upload' | 'download';
  /** Paths without the node's name. */
  readonly sources: readonly string[];
  readonly destination: string;
}

interface Operand {
  readonly node: string | undefined;
  readonly path: string;
}

/** As with scp, a colon before any slash ends a machine's name. An empty path is root's home folder. */
function parseOperand(word: string): Operand {
  const [, node, path = word] = /^([^/:]+):(.*)$/s.exec(word) ?? [];
  return { node, path: node !== undefined && path === '' ? '.' : path };
}

const usage = (message: string, expectation: string): ClientError =>
  new ClientError('usage', message, { expectation });

/**
 * Parses the sources and the destination, and checks the local ones.
 *
 * @throws {ClientError} unless exactly one side is a machine, and the local paths can be used
 */
export function parseCopy(words: readonly string[]): Copy {
  const sources = words.slice(0, -1).map(parseOperand);
  const destination = parseOperand(words.at(-1) ?? '');
  const quoted = words.map((word) => `"${word}"`);
  if (sources.length === 0 || words.includes(''))
    throw usage(`Cannot copy ${quoted.join(' ')}`, 'a source and a destination, e.g. ./file worker-2:/root/');
  const what = `Cannot copy ${quoted.slice(0, -1).join(', ')} to ${quoted.at(-1)}`;
  const [from, ...others] = new Set(sources.map(({ node }) => node));
  if (others.length > 0)
    throw usage(`${what}: the sources are on different machines`, 'one command for each machine');
  if (from !== undefined && destination.node !== undefined)
    throw usage(
      `${what}: both sides are on machines`,
      'a local path on one side; begin a local name that has a colon with "./"',
    );
  const node = from ?? destination.node;
  if (node === undefined)
    throw usage(`${what}: both sides are local`, 'NODE:PATH on one side, e.g. worker-2:/root/');
  const paths = sources.map(({ path }) => path);
  if (from === undefined) assertSourcesExist(paths);
  else assertCanReceive(destination.path, paths.length);
  const direction = from === undefined ? 'upload' : 'download';
  return { node, direction, sources: paths, destination: destination.path };
}

function assertSourcesExist(paths: readonly string[]): void {
  const missing = paths.find((path) => !existsSync(path));
  if (missing !== undefined) throw usage(`Cannot find "${missing}"`, 'a file or folder that exists');
}

function assertCanReceive(path: string, sources: number): void {
  const folder = sources > 1 || path.endsWith('/') ? path : dirname(path);
  if (!existsSync(folder) || !statSync(folder).isDirectory())
    throw usage(`Cannot copy to "${path}": there is no folder "${folder}"`, 'a folder that exists');
}

/**
 * Runs scp. It is forced to use SFTP, because its older protocol hands remote paths to a shell.
 *
 * @param sshArgs select a configuration in which `copy.node` is a host
 * @throws {ClientError} with scp's reasons, if anything was not copied
 */
export async function copyFiles(
  { node, direction, sources, destination }: Copy,
  sshArgs: readonly string[],
  { showProgress }: { readonly showProgress: boolean },
): Promise<void> {
  const local = (path: string): string => (isAbsolute(path) ? path : `./${path}`);
  const remote = (path: string): string => `${node}:${path}`;
  const [from, to] = direction === 'upload' ? [local, remote] : [remote, local];
  const args = [...sshArgs, '-s', '-r', '--', ...sources.map(from), to(destination)];
  const child = spawn('scp', args, { stdio: ['ignore', showProgress ? 'inherit' : 'ignore', 'pipe'] });
  const [code, stderr] = await Promise.all([waitForExit(child), text(child.stderr)]);
  if (code === 0) return;
  if (/(unknown|illegal) option -- s/.test(stderr))
    throw usage('Cannot copy with this "scp": it does not support SFTP', 'OpenSSH 8.7 or later');
  const reasons = stderr.trim().replaceAll(/^scp: /gm, '') || `scp exited with code ${code}`;
  const way = direction === 'upload' ? 'to' : 'from';
  throw new ClientError('failed', `Cannot copy ${way} "${node}": ${reasons}`);
}
