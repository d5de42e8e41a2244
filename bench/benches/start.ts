import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { resetSandbox } from '../../sandbox/reset.ts';
import { sandboxHome } from '../../sandbox/state.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import type { Bench } from '../bench.ts';
import { runCli } from '../cli.ts';
import { Measurements } from '../measurement.ts';

/** The output lines of `npm start` that end each phase, in order. */
const ZONE_READY = ['zone creation', /^ {2}the zone is ready after /] as const;
const CHAPTER = (name: string) => [name, new RegExp(`^  ${name}: `)] as const;
const CHAPTERS = [
  CHAPTER('service apply'),
  CHAPTER('service roll'),
  CHAPTER('etcd backup'),
  CHAPTER('node join'),
  CHAPTER('node remove'),
] as const;
const FINISHED = ['summary', /^The demo finished after /] as const;
const DOWN = ['sandbox down', /^✓ sandbox down/] as const;
const PHASES: readonly (readonly [phase: string, end: RegExp])[] = [
  ['sandbox up, while the recipe is packed', /^Temporal UI:/],
  ['uploading the recipe', /^ {2}workflow BakeAmi,/],
  ['bake', /^ {2}workflow CreateZone,/],
  ZONE_READY,
  ...CHAPTERS,
  FINISHED,
  DOWN,
];

export const start: Bench = {
  name: 'start',
  what: 'The demo, `npm start -- --once`, from a cache that holds only tools',
  async run({ repeat, say }) {
    const figures = new Measurements();
    for (let round = 1; round <= repeat; round++) {
      await resetSandbox();
      const cache = cacheOfToolsOnly();
      try {
        await once(cache, figures);
      } finally {
        rmSync(cache, { recursive: true, force: true });
      }
      say(`${round} of ${repeat}`);
    }
    return figures.all();
  },
};

async function once(cache: string, figures: Measurements): Promise<void> {
  const { lines } = await runCli(['start', '--once'], { ZONEWRIGHT_CACHE: cache });
  let before = 0;
  for (const [phase, end] of PHASES) {
    const line = lines.find(({ text }) => end.test(text));
    if (!line) throw new Error(`Cannot tell when "${phase}" ended: expected a line like ${end}`);
    figures.add(phase, line.at - before, { unit: 's' });
    if (phase === ZONE_READY[0]) figures.add('until the zone is ready', line.at, { unit: 's' });
    if (phase === FINISHED[0]) figures.add('whole demo', line.at, { unit: 's', target: 300 });
    before = line.at;
  }
}

/** Creates a cache folder that holds the downloaded tools and nothing else. */
function cacheOfToolsOnly(): string {
  const folder = mkdtempSync(`${sandboxHome()}-cache-`);
  for (const part of ['tools', 'go'])
    if (existsSync(join(cacheRoot(), part))) symlinkSync(join(cacheRoot(), part), join(folder, part));
  return folder;
}
