/** Writes the gate's duration into the manual. `npm run docs` runs this. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findTests } from './files.ts';
import { minutesOf } from './schedule.ts';
import { selectTests } from './suites.ts';

const ROOT = join(import.meta.dirname, '../..');
export const TESTING_PAGE = join(ROOT, 'docs/develop/testing.md');

export function gateDurationSentence(): string {
  const [gate, core] = (['gate', 'core'] as const).map((suite) => {
    const minutes = selectTests(findTests(ROOT), suite).reduce((sum, file) => sum + minutesOf(file), 0);
    return Math.round(minutes / 30) / 2;
  });
  return `**The gate takes about ${gate} hours, and its core ${core}**`;
}

if (import.meta.main) {
  const page = readFileSync(TESTING_PAGE, 'utf8');
  writeFileSync(TESTING_PAGE, page.replace(/\*\*The gate takes .*?\*\*/, gateDurationSentence()));
}
