/** Builds the image of the example application from this Node, because its Dockerfile needs a registry. */
import { cpSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { writeContainerImagesTar } from '../../../toolchain/development/save-images.ts';
import { root } from '../../system/cli.ts';
import { importImageArchive } from '../container-images.ts';

export const SHOP_IMAGE = 'registry.zonewright.test/shop:1';

/** The image has no list of library folders, so a library from a folder such as /opt must move to one that is always searched. */
const pathInImage = (library) => (library.startsWith('/lib') ? library : join('/lib', basename(library)));

export async function importShopImage(zone) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-shop-'));
  const files = join(folder, 'root');
  const node = await obtainToolByName('node', { pinned: true });
  try {
    await build({
      entryPoints: [join(root, 'examples/shop/shop.ts')],
      bundle: true,
      platform: 'node',
      outfile: join(files, 'shop.cjs'),
    });
    cpSync(realpathSync(node), join(files, 'bin/node'));
    for (const [library] of (await runHostCommand('ldd', [node])).matchAll(/\/\S+/g))
      cpSync(realpathSync(library), join(files, pathInImage(library)));
    await writeContainerImagesTar(
      folder,
      files,
      { [SHOP_IMAGE]: { Entrypoint: ['node', '/shop.cjs'] } },
      { run: runHostCommand },
    );
    await importImageArchive(zone, join(folder, 'images.tar'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
