import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const PAGES = join(import.meta.dirname, '../../docs/releases');

/** The versions whose release page has a release date. */
export const releasedVersions = (): string[] =>
  readdirSync(PAGES)
    .filter((page) => /^Released on \d/m.test(readFileSync(join(PAGES, page), 'utf8')))
    .map((page) => basename(page, '.md'));
