/**
 * Makes every image that the Compose tests run, without a registry. Each is a minimal Debian 12 with:
 *
 * - `node`: the same Node, the host's npm, and shorter waits for AWS;
 * - `postgres`: PostgreSQL 18 from conda-forge;
 * - `temporalio/server` and `admin-tools`: the server and the SQL tool of Temporal 1.31.0, built from source;
 * - `temporalio/ui`: that version's server and start script, built from source.
 *
 * The tests differ from production in more ways:
 *
 * - The engine is Debian's Podman with Docker's API. The test runs `podman build`, and triggers the health checks.
 * - An override file mounts the host's npm cache and tools, in place of the demo's downloads.
 * - The database that Temporal 1.29.1 has used is an empty one with that version's schema.
 * - The image of release 0.2.0 has its code with the current `node_modules`.
 * - The sandbox's AWS enforces the policies of `aws setup`, and a session of each role takes the place of an IAM user.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cacheFolderOfPackage, ensureCacheFolder } from '../../../toolchain/cache.ts';
import { obtainAllTools } from '../../../toolchain/index.ts';
import type { ContainerEngine } from './engine.ts';
import { BUILD, CONTAINERFILE, npmFolder } from './node-image.ts';
import { qualified } from './build-image.ts';

/** The stand-in for each published image, by repository. */
const STAND_INS: Readonly<Record<string, string>> = {
  node: 'node',
  postgres: 'postgres',
  'temporalio/server': 'temporal',
  'temporalio/admin-tools': 'temporal',
  'temporalio/ui': 'ui',
};

const localName = (standIn: string): string => `localhost/${standIn}-stand-in`;

/** Loads the stand-ins from the tool cache, and gives them the names of the images that have one. */
export async function loadStandIns(engine: ContainerEngine, images: readonly string[]): Promise<void> {
  const names = [
    'slim-root',
    'node',
    'postgresql',
    'temporal-server',
    'temporal-sql-tool',
    'temporal-ui',
  ] as const;
  const {
    'slim-root': root,
    postgresql,
    'temporal-ui': ui,
    ...programs
  } = await obtainAllTools(names, { pinned: true });
  const prefix = dirname(dirname(realpathSync(postgresql)));
  const npm = npmFolder();
  const mounts = Object.entries({ ...programs, npm, postgresql: prefix, ui: dirname(ui) }).map(
    ([name, path]) => `--volume=${path}:/tools/${name}:ro`,
  );
  const sources = [CONTAINERFILE, join(import.meta.dirname, 'postgres-entrypoint.sh')];
  const key = [root, ...mounts, ...sources.map((file) => readFileSync(file, 'utf8'))];
  const folder = cacheFolderOfPackage('stand-in-images', '1', key);
  const make = async (partial: string): Promise<void> => {
    const targets = [...new Set(Object.values(STAND_INS))];
    const flags = ['--network=none', `--build-arg=PREFIX=${prefix}`, `--file=${CONTAINERFILE}`, ...mounts];
    await engine.podman('import', root, 'localhost/slim-root');
    for (const target of targets)
      await engine.podman(
        ...BUILD,
        ...flags,
        `--target=${target}`,
        `--tag=${localName(target)}`,
        import.meta.dirname,
      );
    const tags = targets.map(localName);
    await engine.podman('save', '--multi-image-archive', `--output=${partial}/images.tar`, ...tags);
  };
  await ensureCacheFolder(folder, { make, onWait: () => {}, signal: undefined });
  await engine.podman('load', `--input=${folder}/images.tar`);
  for (const image of images) {
    const standIn = STAND_INS[image.split(':')[0] ?? ''];
    if (standIn === undefined) continue;
    await engine.podman('tag', localName(standIn), qualified(image));
  }
}
