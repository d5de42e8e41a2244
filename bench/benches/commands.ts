import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const ROOT = join(import.meta.dirname, '../..');
const BASELINE = 'an empty Node process';
const CLOSED_PORT = '127.0.0.1:1';
const COMMANDS = [
  { words: '--version', target: 0.3 },
  { words: '--help', target: 0.3 },
  { words: 'op list', target: 0.7 },
  { words: 'zone list', target: 0.7 },
  { words: 'zone plan examples/zone.yaml', target: 0.7 },
];

export const commands: Bench = {
  name: 'commands',
  what: 'CPU time of CLI commands, without any server',
  async run({ repeat }) {
    const figures = new Measurements();
    const home = mkdtempSync(join(tmpdir(), 'zonewright-commands-'));
    try {
      writeContext(home);
      const env = { ...process.env, ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'nobody' };
      // Process starts are short and noisy, so take more samples.
      for (let round = 0; round < repeat * 3; round++) {
        figures.add(BASELINE, processorSeconds(['-e', '0'], env), { unit: 's' });
        for (const { words, target } of COMMANDS) {
          const seconds = processorSeconds(['clients/cli/main.ts', ...words.split(' ')], env);
          figures.add(words, seconds, { unit: 's', target, baseline: BASELINE });
        }
      }
    } finally {
      rmSync(home, { recursive: true, force: true });
    }
    return figures.all();
  },
};

function writeContext(home: string): void {
  const credentials = { accessKeyId: 'nobody', secretAccessKey: 'nothing' };
  const context = {
    temporal: { address: CLOSED_PORT, namespace: 'default' },
    aws: { region: 'eu-central-1', endpoint: `http://${CLOSED_PORT}`, credentials },
    store: { bucket: 'none' },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/nobody.yaml'), JSON.stringify(context));
}

/** User plus system time of a Node process, from the shell's `times` builtin. */
function processorSeconds(args: readonly string[], env: NodeJS.ProcessEnv): number {
  const script = '"$@" >&2; times';
  const { stdout } = spawnSync('sh', ['-c', script, 'sh', process.execPath, ...args], {
    cwd: ROOT,
    env,
    encoding: 'utf8',
  });
  const [, ofChildren = ''] = stdout.split('\n');
  const times = [...ofChildren.matchAll(/(\d+)m([\d.]+)s/g)];
  return times.reduce((total, [, minutes, seconds]) => total + Number(minutes) * 60 + Number(seconds), 0);
}
