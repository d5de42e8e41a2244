import { createHash } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BuildContext } from '../tool.ts';

/**
 * Writes `images.tar` in `docker save` format. All images share one layer with the files in `root`, which is then deleted.
 *
 * @param images image name → container configuration
 */
export async function writeContainerImagesTar(
  folder: string,
  root: string,
  images: Readonly<Record<string, object>>,
  context: Pick<BuildContext, 'run'>,
): Promise<void> {
  const layer = join(folder, 'layer.tar');
  const plain = ['--sort=name', '--mtime=@0', '--owner=0', '--group=0', '--numeric-owner'];
  await context.run('tar', [...plain, '-C', root, '-cf', layer, '.']);
  rmSync(root, { recursive: true });
  const digest = createHash('sha256').update(readFileSync(layer)).digest('hex');
  const manifest = Object.entries(images).map(([name, runs]) => {
    const Config = `${name.replaceAll(/[:/]/g, '-')}.json`;
    const image = {
      architecture: process.arch === 'x64' ? 'amd64' : 'arm64',
      os: 'linux',
      config: { Env: ['PATH=/bin'], ...runs },
      rootfs: { type: 'layers', diff_ids: [`sha256:${digest}`] },
    };
    writeFileSync(join(folder, Config), JSON.stringify(image));
    return { Config, RepoTags: [name], Layers: ['layer.tar'] };
  });
  writeFileSync(join(folder, 'manifest.json'), JSON.stringify(manifest));
  const parts = ['manifest.json', 'layer.tar', ...manifest.map(({ Config }) => Config)];
  await context.run('tar', ['-C', folder, '-cf', join(folder, 'images.tar'), ...parts]);
  for (const part of parts) rmSync(join(folder, part));
}
