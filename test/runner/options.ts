/** The command line of `npm test` and `npm run gate`. */
import { parseArgs } from 'node:util';
import type { Suite } from './suites.ts';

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
      core: FLAG,
      all: FLAG,
      rest: FLAG,
      changed: FLAG,
      quick: FLAG,
      plan: FLAG,
      resume: FLAG,
      seed: TEXT,
      shard: TEXT,
      budget: TEXT,
    },
    allowPositionals: true,
  });
  const { plan, resume, changed, seed = process.env['ZONEWRIGHT_SEED'] } = values;
  const suite = suiteOf(values);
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
  // Each selection has its own results, so that running one file does not end a run that is to be resumed.
  const name = [suite, filters.length > 0 ? 'selected' : [], count > 1 ? `${index}-of-${count}` : []].flat();
  return {
    suite,
    filters,
    plan,
    resume,
    changed,
    seed,
    budget,
    shard: { index, count },
    resultsName: `${name.join('-')}.json`,
  };
}

function suiteOf(flags: Partial<Record<Suite, boolean>>): Suite {
  const named = (['exhaustive', 'core', 'all', 'rest', 'quick'] as const).filter((name) => flags[name]);
  if (named.length > 1) throw new Error(`--${named[0]} cannot be combined with --${named[1]}`);
  const [suite = flags.gate ? 'gate' : 'test'] = named;
  if (flags.gate && ['all', 'rest', 'quick'].includes(suite))
    throw new Error(`--${suite} is an option of "npm test", not of "npm run gate"`);
  return suite;
}
