/** The stand-in for Node's official image. */
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { obtainAllTools } from '../../../toolchain/index.ts';
import { executablesOnPath } from '../../../toolchain/on-path.ts';
import type { ContainerEngine } from './engine.ts';

export const CONTAINERFILE = join(import.meta.dirname, 'stand-ins.Containerfile');
export const BUILD = ['build', '--pull=never', '--format=docker'];
export const npmFolder = (): string => dirname(dirname(realpathSync(executablesOnPath('npm')[0] ?? 'npm')));

export async function buildNodeStandIn(engine: ContainerEngine, image: string): Promise<void> {
  const { 'slim-root': root, node } = await obtainAllTools(['slim-root', 'node'], { pinned: true });
  const mounts = [`--volume=${node}:/tools/node:ro`, `--volume=${npmFolder()}:/tools/npm:ro`];
  const flags = ['--network=none', `--file=${CONTAINERFILE}`, '--target=node', `--tag=${image}`];
  await engine.podman('import', root, 'localhost/slim-root');
  await engine.podman(...BUILD, ...flags, ...mounts, import.meta.dirname);
}
