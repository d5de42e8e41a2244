import { execFileSync } from 'node:child_process';
import { stopSandbox } from '../../sandbox/down.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const BASELINE = 'an empty Node process';

export const sandbox: Bench = {
  name: 'sandbox',
  what: 'Starting and stopping the sandbox',
  async run({ repeat, say }) {
    const figures = new Measurements();
    for (let round = 1; round <= repeat; round++) {
      await figures.time(BASELINE, async () => void execFileSync(process.execPath, ['-e', '0']));
      await figures.time('up', () => upByStep(figures), { baseline: BASELINE });
      await figures.time('down', stopSandbox, { baseline: BASELINE });
      say(`${round} of ${repeat}`);
    }
    return figures.all();
  },
};

async function upByStep(figures: Measurements): Promise<void> {
  await bringSandboxUp({
    onProgress: ({ step, state, elapsedMs }) => {
      if (state === 'done') figures.add(`up: ${step}`, elapsedMs / 1000, { unit: 's' });
    },
  });
}
