/**
 * Runs the light demo in a container of Node's official image, which has this checkout or package mounted read-only.
 * Afterwards it opens a shell, or with `--compose` runs until the container is stopped. Each start is a new demo.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join, relative } from 'node:path';
import { pipeline } from 'node:stream';
import { FORWARDED_PORT, UI_PORT } from './container.mjs';
import { IS_CHECKOUT, ROOT } from './launcher.mjs';

/** The demo runs in a copy, because the mounted `node_modules` has the programs of another system. */
const COPY = '/opt/zonewright';
const CLI = join(COPY, 'bin/cli.mjs');
/** Puts the CLI on the PATH of every process, including those of `docker compose exec`. */
const LINK = '/usr/local/bin/zonewright';
/** The demo's temporary files, which a killed container leaves behind. */
const TMPDIR = '/tmp/demo';
/** The health check in docker-compose.yml waits for this file. */
const READY = join(TMPDIR, 'ready');

/**
 * Runs a command in the copy, and exits if it fails.
 *
 * @param {string} command
 * @param {string[]} args
 */
async function run(command, args) {
  const env = { ...process.env, TMPDIR };
  const [code] = await once(spawn(command, args, { cwd: COPY, env, stdio: 'inherit' }), 'exit');
  if (code !== 0) process.exit(code ?? 1);
}

const flags = process.argv.slice(2);
const filter = (/** @type {string} */ path) => !/^(node_modules|test|\.git)$/.test(relative(ROOT, path));
for (const path of [TMPDIR, LINK, COPY]) rmSync(path, { recursive: true, force: true });
mkdirSync(TMPDIR);
process.stderr.write('Installing the npm packages for the demo\n');
cpSync(ROOT, COPY, { recursive: true, filter });
// Windows does not keep file modes.
chmodSync(CLI, 0o755);
symlinkSync(CLI, LINK);
await run('npm', [
  IS_CHECKOUT ? 'ci' : 'install',
  '--omit=dev',
  '--ignore-scripts',
  '--no-audit',
  '--no-fund',
  // The volume keeps the packages for the next start.
  '--cache=/root/.cache/npm',
  '--prefer-offline',
]);
createServer((client) => pipeline(client, connect(UI_PORT, '127.0.0.1'), client, () => undefined)).listen(
  FORWARDED_PORT,
);
await run(CLI, ['start', '--light', ...flags]);
if (flags.includes('--compose')) {
  writeFileSync(READY, '');
  await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
} else if (!flags.includes('--once')) {
  process.stderr.write('\nThis is a shell in the container. "exit" ends the demo.\n');
  await run('bash', []);
}
process.exit(0);
