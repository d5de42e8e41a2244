/** Builds metrics-server: its upstream `chart/`, and `images.tar` because tests have no registry. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { goModuleCacheFolder, UNOPTIMIZED_LIBRARIES } from '../go-module.ts';
import { writeContainerImagesTar } from './save-images.ts';
import type { Tool, ToolPackage } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const NAME = 'metrics-server';
const VERSION = '0.9.0';
const MODULE = 'sigs.k8s.io/metrics-server';
const IMAGES = { [`zonewright.dev/${NAME}:1`]: { Entrypoint: [NAME] } };

const program = developmentGoPackage({
  name: NAME,
  version: VERSION,
  module: 'add-ons',
  seconds: 160,
  binaries: { [NAME]: `${MODULE}/cmd/${NAME}` },
  unoptimized: UNOPTIMIZED_LIBRARIES,
});

const imageAndChart: ToolPackage = {
  ...program,
  cacheKey: async (context) => [...(await program.cacheKey(context)), JSON.stringify(IMAGES)],
  make: async (folder, context, finalFolder) => {
    const root = join(folder, 'root');
    await program.make(join(root, 'bin'), context, finalFolder);
    await writeContainerImagesTar(folder, root, IMAGES, context);
    const chart = join(goModuleCacheFolder(), `${MODULE}@v${VERSION}`, 'charts', NAME);
    cpSync(chart, join(folder, 'chart'), { recursive: true });
  },
};

export const metricsServer: Tool = {
  name: NAME,
  version: VERSION,
  source: { kind: 'packages', packages: [imageAndChart], file: 'images.tar' },
};
