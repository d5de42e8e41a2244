/** Test services for the supervisor. Run as a program, this file is the server: `<port> [die | silent | parent]`. */
import { createServer } from 'node:http';
import { spawn } from 'node:child_process';
import { fetch } from 'undici';
import type { SandboxService } from '../../sandbox/services.ts';

export function httpService(name: string, port: number, behaviour = 'serve'): SandboxService {
  const url = `http://127.0.0.1:${port}/`;
  return {
    name,
    tools: [],
    launch: () => ({
      command: process.execPath,
      args: [import.meta.filename, String(port), behaviour],
      listens: [`127.0.0.1:${port}`],
    }),
    ready: () =>
      fetch(url).then(
        (response) => response.ok,
        () => false,
      ),
    readyTimeoutMs: behaviour === 'silent' ? 600 : 10_000,
  };
}

if (import.meta.main) {
  const [port, behaviour] = process.argv.slice(2);
  if (behaviour === 'die') {
    console.error('the disk is on fire');
    process.exit(3);
  }
  // Start a process that is not in the state file.
  if (behaviour === 'parent') spawn('sleep', ['1000'], { stdio: 'ignore', detached: true });
  if (behaviour === 'silent') setInterval(() => {}, 1_000);
  else createServer((_request, response) => response.end('ready')).listen(Number(port), '127.0.0.1');
}
