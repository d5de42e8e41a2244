/** Runs the CLI on a pseudo-terminal, and records the frames that it draws. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Client, Connection } from '@temporalio/client';
import { useTemporal } from '../clients/cli/cli.ts';

export const COLUMNS = 120;
const ESC = String.fromCharCode(27);

/** Runs `zonewright op show <operation> --follow`. Needs `script` from util-linux. */
export function followOnTerminal(client: Client, operation: string) {
  const home = mkdtempSync(join(tmpdir(), 'zonewright-terminal-'));
  const env = { ZONEWRIGHT_HOME: home, ZONEWRIGHT_SANDBOX_HOME: home, TERM: 'xterm', NO_COLOR: '' };
  useTemporal(env, (client.connection as Connection).options.address);
  const command = `stty cols ${COLUMNS} rows 40; "${process.execPath}" clients/cli/main.ts op show ${operation} --follow`;
  const child = spawn('script', ['--quiet', '--command', command, '/dev/null'], {
    cwd: join(import.meta.dirname, '../..'),
    env: { ...process.env, ...env },
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  const closed = once(child, 'close');
  return {
    env,
    /** With their colour codes. The CLI erases each line before it draws it, and the rest of the screen after a frame. */
    frames: (): string[] =>
      output
        .split(`${ESC}[J`)
        .slice(0, -1)
        .map((frame) => frame.split(`${ESC}[2K`).slice(1).join('').replaceAll('\r', '').trimEnd()),
    async close(): Promise<void> {
      child.kill();
      await closed;
      rmSync(home, { recursive: true, force: true });
    },
  };
}
