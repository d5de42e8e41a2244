/** Updates the Mermaid diagram in `docs/develop/architecture.md` from the source's imports: `node docs/pictures/architecture.ts`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readImports, TOP_LEVEL_FOLDERS, topLevelFolder, type Import } from './imports.ts';

export const ARCHITECTURE_PAGE = join(import.meta.dirname, '../develop/architecture.md');

/** Draws the imports between top-level folders. It omits `domain/`, which every folder imports. */
export function renderDiagram(imports: readonly Import[]): string {
  const folders = TOP_LEVEL_FOLDERS.filter((folder) => folder !== 'domain');
  const arrows = folders.flatMap((importer) =>
    folders.flatMap((imported) => {
      const between = imports.filter(
        ({ from, to }) => topLevelFolder(from) === importer && topLevelFolder(to) === imported,
      );
      if (importer === imported || between.length === 0) return [];
      return `  ${importer} ${between.every(({ typeOnly }) => typeOnly) ? '-.->' : '-->'} ${imported}`;
    }),
  );
  return ['```mermaid', 'flowchart TD', ...arrows, '```'].join('\n');
}

if (import.meta.main) {
  const page = readFileSync(ARCHITECTURE_PAGE, 'utf8');
  writeFileSync(ARCHITECTURE_PAGE, page.replace(/```mermaid\n[^`]*```/, renderDiagram(readImports())));
}
