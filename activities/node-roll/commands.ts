/** Runs the user's commands. Their paths come from the command line of this process, and their output goes only to its user. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { basename, delimiter, join } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Node } from '@kubernetes/client-node';

const CHECK_TIMEOUT_MS = 45_000;
const FOLLOW_MS = 100;

interface RunOptions {
  readonly onLine: (line: string) => void;
  readonly onStart?: ((pid: number) => void) | undefined;
  readonly timeoutMs?: number;
}

/** False for a process on another computer, about which nothing is known. */
export function isStillRunning({ host, pid }: { readonly host: string; readonly pid: number }): boolean {
  try {
    return host === hostname() && pid > 1 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

export class UserCommands {
  readonly #folder = mkdtempSync(join(tmpdir(), 'zonewright-roll-'));
  readonly #environment: NodeJS.ProcessEnv;
  readonly #print: (line: string) => void;
  /** By check and node, what the last run has printed. */
  readonly #printed = new Map<string, string>();
  #runs = 0;

  constructor(
    { files, context }: { readonly files: string; readonly context: string },
    print: (line: string) => void,
  ) {
    // The first file wins, so a command's kubectl stays with this cluster if the user switches the context meanwhile.
    const pinned = join(this.#folder, 'context');
    writeFileSync(pinned, JSON.stringify({ apiVersion: 'v1', kind: 'Config', 'current-context': context }));
    this.#environment = {
      ...process.env,
      KUBECONFIG: pinned + delimiter + files,
      ZONEWRIGHT_KUBE_CONTEXT: context,
    };
    this.#print = print;
  }

  /** Returns how the command has failed, if it has. */
  run(program: string, node: V1Node, onStart?: (pid: number) => void): Promise<string | undefined> {
    const onLine = (line: string): void => this.#print(`${node.metadata?.name} | ${line}`);
    return this.#spawn(program, node, { onLine, onStart });
  }

  /** A check runs every few seconds, so its output is shown only when it changes. */
  async check(program: string, node: V1Node): Promise<string | undefined> {
    const lines = [] as string[];
    const key = `${program} ${node.metadata?.name}`;
    const failure = await this.#spawn(program, node, {
      onLine: (line) => lines.push(line),
      timeoutMs: CHECK_TIMEOUT_MS,
    });
    if (this.#printed.get(key) !== lines.join('\n'))
      for (const line of lines) this.#print(`${basename(program)} | ${line}`);
    this.#printed.set(key, lines.join('\n'));
    return failure;
  }

  /**
   * The command has its own process group, and writes to a file rather than a pipe. Neither Ctrl-C nor the death of this process
   * then stops an action half way.
   */
  async #spawn(
    program: string,
    node: V1Node,
    { onLine, onStart, timeoutMs }: RunOptions,
  ): Promise<string | undefined> {
    const path = join(this.#folder, `output-${this.#runs++}`);
    const file = await open(path, 'a+', 0o600);
    await unlink(path);
    const env = { ...this.#environment, ...variablesOf(node) };
    const child = spawn(program, { env, detached: true, stdio: ['ignore', file.fd, file.fd] });
    if (child.pid !== undefined) onStart?.(child.pid);
    let isLate = false;
    const stop = (): unknown => (isLate = child.pid !== undefined && process.kill(-child.pid, 'SIGKILL'));
    const timer = timeoutMs === undefined ? undefined : setTimeout(stop, timeoutMs);
    const ended = once(child, 'exit').then(
      ([code, signal]) => {
        if (isLate) return `did not end within ${CHECK_TIMEOUT_MS / 1_000} s`;
        return code === 0 ? undefined : signal ? `was killed by ${signal}` : `exited with code ${code}`;
      },
      (error: NodeJS.ErrnoException) => `could not be run (${error.code})`,
    );
    await followLines(
      file,
      ended.finally(() => clearTimeout(timer)),
      onLine,
    ).finally(() => file.close());
    const failure = await ended;
    return failure && `${basename(program)} ${failure}`;
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

function variablesOf({ metadata, spec, status }: V1Node): NodeJS.ProcessEnv {
  const address = (wanted: string): string =>
    status?.addresses?.find(({ type }) => type === wanted)?.address ?? '';
  return {
    ZONEWRIGHT_NODE_NAME: metadata?.name,
    ZONEWRIGHT_NODE_ADDRESS: address('InternalIP'),
    ZONEWRIGHT_NODE_EXTERNAL_ADDRESS: address('ExternalIP'),
    ZONEWRIGHT_NODE_PROVIDER_ID: spec?.providerID ?? '',
    ZONEWRIGHT_NODE_KUBELET_VERSION: status?.nodeInfo?.kubeletVersion ?? '',
  };
}

async function followLines(
  file: FileHandle,
  ended: Promise<unknown>,
  onLine: (line: string) => void,
): Promise<void> {
  const decoder = new StringDecoder();
  const buffer = Buffer.alloc(2 ** 16);
  let position = 0;
  let rest = '';
  let hasEnded = false;
  void ended.then(() => (hasEnded = true));
  for (let isLast = false; !isLast;) {
    await sleep(FOLLOW_MS);
    isLast = hasEnded;
    for (const { size } = await file.stat(); position < size;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, position);
      if (bytesRead === 0) break;
      position += bytesRead;
      const lines = (rest + decoder.write(buffer.subarray(0, bytesRead))).split(/\r\n?|\n/);
      rest = lines.pop() ?? '';
      for (const line of lines) onLine(line);
    }
  }
  if (rest !== '') onLine(rest);
}
