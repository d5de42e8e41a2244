/** Writes the gate's duration into the manual. `npm run docs` runs this. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findTests, selectTests } from './files.ts';
import { minutesOf } from './schedule.ts';

const ROOT = join(import.meta.dirname, '../..');
export const TESTING_PAGE = join(ROOT, 'docs/develop/testing.md');

export function gateDurationSentence(): string {
  const files = selectTests(findTests(ROOT), 'gate');
  const hours = files.reduce((sum, file) => sum + minutesOf(file), 0) / 60;
  return `**The gate's ${files.length} files take about ${hours.toFixed(1)} hours**`;
}

if (import.meta.main) {
  const page = readFileSync(TESTING_PAGE, 'utf8');
  writeFileSync(TESTING_PAGE, page.replace(/\*\*The gate's \d+ files take .*?\*\*/, gateDurationSentence()));
}
