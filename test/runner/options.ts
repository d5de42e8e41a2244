/** The command line of `npm test` and `npm run gate`. */
import { parseArgs } from 'node:util';
import type { Suite } from './files.ts';

const FLAG = { type: 'boolean', default: false } as const;
const TEXT = { type: 'string' } as const;

export type Options = ReturnType<typeof parseOptions>;

/** @throws {Error} naming the option, its value and what was expected */
export function parseOptions(args: string[]) {
  const { values, positionals: filters } = parseArgs({
    args,
    options: {
      gate: FLAG,
      exhaustive: FLAG,
      all: FLAG,
      quick: FLAG,
      plan: FLAG,
      resume: FLAG,
      seed: TEXT,
      shard: TEXT,
      budget: TEXT,
    },
    allowPositionals: true,
  });
  const { plan, resume, seed = process.env['ZONEWRIGHT_SEED'] } = values;
  const suite: Suite =
    (['exhaustive', 'gate', 'all', 'quick'] as const).find((name) => values[name]) ?? 'test';
  const [index = 0, count = 0] =
    /^(\d{1,3})\/(\d{1,3})$/
      .exec(values.shard ?? '1/1')
      ?.slice(1)
      .map(Number) ?? [];
  const budget = Number(values.budget ?? Infinity);
  if (index < 1 || index > count)
    throw new Error(`--shard "${values.shard}": expected I/N with I from 1 to N, such as 2/4`);
  if (!(budget > 0)) throw new Error(`--budget "${values.budget}": expected a number of minutes above 0`);
  if (!/^\d{1,12}$/.test(seed ?? '0')) throw new Error(`--seed "${seed}": expected a whole number`);
  if (values.quick && suite !== 'quick') throw new Error(`--quick cannot be combined with --${suite}`);
  // Each selection has its own results, so that running one file does not end a run that is to be resumed.
  const name = [suite, filters.length > 0 ? 'selected' : [], count > 1 ? `${index}-of-${count}` : []].flat();
  return {
    suite,
    filters,
    plan,
    resume,
    seed,
    budget,
    shard: { index, count },
    resultsName: `${name.join('-')}.json`,
  };
}
