/** Runs `zonewright slack serve` as a child process. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import type { SlackStandIn } from './stand-in.ts';

const MAIN = join(import.meta.dirname, '../../../clients/cli/main.ts');
const START_TIMEOUT_MS = 60_000;
const LISTENING = /is listening .*?on port (\d+)/;
const running = new Set<ChildProcess>();

export interface BotProcess {
  readonly child: ChildProcess;
  /** Returns everything that the bot has written to stdout and stderr. */
  readonly output: () => string;
}

/** Starts the bot, and returns when it is listening or has exited. */
export async function startBot(
  slack: SlackStandIn,
  settings: Readonly<Record<string, string>>,
): Promise<BotProcess> {
  const env = { ...process.env, SLACK_API_URL: `${slack.url}/api/`, ZONEWRIGHT_SLACK_PORT: '0', ...settings };
  const child = spawn(process.execPath, [MAIN, 'slack', 'serve'], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  running.add(child);
  child.once('exit', () => running.delete(child));
  let written = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (written += chunk.toString()));
  const deadline = Date.now() + START_TIMEOUT_MS;
  while (!LISTENING.test(written) && child.exitCode === null) {
    assert.ok(Date.now() < deadline, written);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const [, port] = LISTENING.exec(written) ?? [];
  if (port !== undefined) slack.botUrl = `http://127.0.0.1:${port}`;
  return { child, output: () => written };
}

/** Kills the bots that tests have left running. */
export function killBots(): void {
  for (const child of running) child.kill('SIGKILL');
}
