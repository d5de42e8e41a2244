/** A toy tool that needs no network. Run as `node toy.ts JOURNAL DELAY_MS`, it obtains the tool and prints its path. */
import { appendFileSync, chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { obtainTool } from '../../toolchain/engine.ts';
import { type Download, definePrebuiltPackage } from '../../toolchain/release.ts';
import type { ToolPackage, Tool } from '../../toolchain/tool.ts';

export interface ToyOptions {
  readonly downloads?: readonly Download[];
  /** A file that gets one line for each build. */
  readonly journal?: string;
  readonly delayMs?: number;
  readonly flavour?: string;
}

export const toyScript = (version: string): string => `#!/bin/sh\necho "toy version ${version}"\n`;

export function toyTool({ downloads = [], journal, delayMs = 0, flavour = 'plain' }: ToyOptions = {}): Tool {
  const build: ToolPackage = {
    name: 'toy',
    version: '2.1.0',
    from: 'Go build',
    seconds: 1,
    crossPlatform: true,
    cacheKey: async () => [flavour],
    make: async (folder) => {
      if (journal) appendFileSync(journal, 'made\n');
      writeFileSync(join(folder, 'half'), 'half made');
      await sleep(delayMs);
      writeFileSync(join(folder, 'toy'), toyScript('2.1.0'));
      chmodSync(join(folder, 'toy'), 0o755);
    },
  };
  return toyFrom(
    ...(downloads.length > 0 ? [definePrebuiltPackage('toy', '2.1.0', () => downloads)] : []),
    build,
  );
}

export const toyFrom = (...packages: ToolPackage[]): Tool => ({
  name: 'toy',
  version: '2.1.0',
  onPath: {
    command: 'toy',
    args: ['--version'],
    pattern: /^toy version (\S+)/m,
    accepts: (version) => version === '2.1.0',
  },
  source: { kind: 'packages', packages, file: 'toy' },
});

if (import.meta.main) {
  const [journal = '', delayMs = '0'] = process.argv.slice(2);
  const tool = toyTool({ journal, delayMs: Number(delayMs) });
  process.stdout.write(await obtainTool(tool, () => undefined, { onProgress: () => {} }));
}
