/** Builds a stage of the Dockerfile. */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type ContainerEngine, run } from './engine.ts';
import { BUILD } from './node-image.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** The name under which Docker's API looks for an image. */
export const qualified = (image: string): string =>
  `docker.io/${image.includes('/') ? '' : 'library/'}${image}`;

/** Builds the checkout's Dockerfile. Its `npm ci` uses the host's network, npm cache and extra CA certificates. */
export async function buildImage(
  engine: ContainerEngine,
  target: string,
  image: string,
  more: readonly string[] = [],
): Promise<void> {
  const cache = (await run('npm', ['config', 'get', 'cache'], process.env)).trim();
  mkdirSync(cache, { recursive: true });
  const flags = ['--network=host', '--layers=false', `--volume=${cache}:/root/.npm`, ...more];
  const certificates = process.env['NODE_EXTRA_CA_CERTS'];
  if (certificates !== undefined && existsSync(certificates))
    flags.push(`--volume=${certificates}:/tools/extra-ca.crt:ro`);
  await engine.podman(...BUILD, ...flags, `--target=${target}`, `--tag=${qualified(image)}`, ROOT);
}
