/** Provides one sandbox home for all tests of a run, and removes it afterwards. */
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSandboxState } from '../../sandbox/state.ts';
import { runStep } from './step.ts';

/**
 * Sets `ZONEWRIGHT_SANDBOX_HOME` to a folder of this run while `body` runs; the first test that asks for the
 * sandbox brings it up there. Afterwards the sandbox is taken down and the folder removed. A home that the caller
 * has set is used as it is and stays up, so that a sandbox can be kept between runs.
 *
 * @param body gets a function that takes the sandbox down but keeps its baked images; it leaves the caller's home alone
 */
export async function withSharedSandbox<T>(
  root: string,
  print: (text: string) => void,
  body: (takeDown: () => Promise<void>) => Promise<T>,
): Promise<T> {
  if (process.env['ZONEWRIGHT_SANDBOX_HOME'] !== undefined) return body(async () => undefined);
  // Without root no sandbox starts, but tests still read its home.
  const parent = process.getuid?.() === 0 ? '/var/lib/zonewright' : tmpdir();
  const home = join(parent, `test-${process.pid}`);
  process.env['ZONEWRIGHT_SANDBOX_HOME'] = home;
  try {
    return await body(() => takeDown(root, home, print));
  } finally {
    await takeDown(root, home, print);
    if (readSandboxState(home) === undefined) rmSync(home, { recursive: true, force: true });
    delete process.env['ZONEWRIGHT_SANDBOX_HOME'];
  }
}

async function takeDown(root: string, home: string, print: (text: string) => void): Promise<void> {
  if (readSandboxState(home) !== undefined) {
    const cli = join(root, 'clients/cli/main.ts');
    await runStep({
      name: 'sandbox down',
      command: process.execPath,
      args: [cli, 'sandbox', 'down'],
      cwd: root,
      print,
    });
  }
}
