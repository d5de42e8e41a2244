/** `npm run check`: the static checks of a checkout. */
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import pMap from 'p-map';
import { formatTotals } from './runner/report.ts';
import { runStep } from './runner/step.ts';

const root = dirname(import.meta.dirname);
const print = (text: string): void => console.log(text);
const bin = (name: string): string => join(root, 'node_modules/.bin', name);

/** Name, program and its arguments. Layers and circular imports are lint rules: see `oxlint.config.ts`. */
const STEPS: ReadonlyArray<readonly [name: string, command: string, ...args: string[]]> = [
  ['format', bin('prettier'), '--check', '--log-level', 'warn', '.'],
  [
    'lint, layers, circular imports',
    bin('oxlint'),
    '--type-aware',
    '--deny-warnings',
    '--report-unused-disable-directives',
  ],
  ['types', bin('tsc')],
  ['imports of the tests', process.execPath, join(root, 'test/runner/link.ts')],
  ['workflow bundle', process.execPath, join(root, 'workers/bundle.ts')],
];

async function main(): Promise<number> {
  const results = await pMap(
    STEPS,
    ([name, command, ...args]) => runStep({ name, command, args, cwd: root, print }),
    {
      concurrency: availableParallelism(),
    },
  );
  const passed = results.filter(({ good }) => good).length;
  const totals = { passed, failed: results.length - passed, skipped: 0 };
  print(formatTotals(totals));
  return totals.failed === 0 ? 0 : 1;
}

process.exit(await main());
