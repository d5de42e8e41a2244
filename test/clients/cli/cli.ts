/** Helpers that run the CLI as a child process and capture its exit code, stdout and stderr. */
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { isBundled } from '../../../bin/run-bundle.mjs';
import '../../aws-environment.ts';

const root = join(import.meta.dirname, '../../..');

export interface CliResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CliOptions {
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** Runs `zonewright <args>` without a terminal or stdin. */
export function zonewright(args: readonly string[], { env = {} }: CliOptions = {}): Promise<CliResult> {
  return new Promise((resolve, reject) => {
    const hasBundle =
      process.env['ZONEWRIGHT_TEST_CLI_BUNDLE'] && isBundled(args, { ...process.env, ...env });
    const main = join(root, hasBundle ? 'test/clients/cli/bundled-main.mjs' : 'clients/cli/main.ts');
    const child = spawn(process.execPath, [main, ...args], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let stdout = '';
    let stderr = '';
    child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, stdout, stderr }));
  });
}

/** Creates the environment of a user with no contexts and no sandbox. The folder is deleted after the test. */
export function createTestUser(t: TestContext): {
  readonly folder: string;
  readonly env: Record<string, string>;
} {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-cli-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const env = {
    ZONEWRIGHT_HOME: join(folder, 'config'),
    ZONEWRIGHT_SANDBOX_HOME: join(folder, 'sandbox'),
    ZONEWRIGHT_CONTEXT: '',
  };
  return { folder, env };
}

/** Writes and selects a context that points at the given Temporal server. */
export function useTemporal(env: Record<string, string>, address: string, namespace = 'default'): void {
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address, namespace },
    aws: { region: 'eu-central-1' },
    store: { bucket: 'none' },
    environment: { name: 'none', domain: 'none.example.com' },
  };
  writeFileSync(join(contexts, 'test.yaml'), JSON.stringify(context));
  env['ZONEWRIGHT_CONTEXT'] = 'test';
}
