/**
 * Bundles the CLI into one file, which `run-bundle.mjs` runs. A short command otherwise spends nearly all its time on
 * loading some 600 modules. A module in the bundle is still evaluated only when a command imports it.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { build, transform } from 'esbuild';

/** These are large and only some commands need them, or they read files of their own. They are loaded from `node_modules`. */
const EXTERNAL_PACKAGES = [
  '@aws-sdk/*',
  '@opentelemetry/*',
  '@slack/*',
  '@smithy/core',
  '@smithy/signature-v4',
  'esbuild',
  'etcd3',
  'node-forge',
  'prom-client',
  'undici',
  '@kubernetes/client-node',
  '@temporalio/worker',
];

/**
 * @param {string} entry the module `clients/cli/run-process`, in a checkout or in `dist/`
 * @param {string} folder receives the bundle, and must stay at the same place relative to the entry
 */
export async function bundleCli(entry, folder) {
  const root = resolve(entry, '../../..');
  /** @param {string} file */
  const isOwn = (file) => !relative(root, file).split(/[\\/]/).includes('node_modules');
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    outfile: join(folder, 'cli.cjs'),
    bundle: true,
    external: EXTERNAL_PACKAGES,
    // An ES module would load all external packages at its start.
    format: 'cjs',
    supported: { 'dynamic-import': false },
    platform: 'node',
    target: 'node26',
    // Errors are recognised by the names of their classes, which the bundler may change.
    keepNames: true,
    // esbuild's comments contain local paths.
    minifyWhitespace: true,
    // Node prints the source line of an uncaught error.
    lineLimit: 160,
    legalComments: 'none',
    banner: { js: '"use strict";' },
    plugins: [originalLocations(isOwn, folder)],
    metafile: true,
    logLevel: 'error',
  });
  const inputs = Object.keys(metafile.inputs).map((file) => resolve(root, file));
  writeFileSync(join(folder, 'LICENSES.txt'), licensesOf(inputs.filter((file) => !isOwn(file))));
}

/**
 * Modules find their assets and other programs relative to `import.meta`, so each keeps that of its unbundled file.
 *
 * @param {(file: string) => boolean} isOwn
 * @param {string} folder
 * @returns {import('esbuild').Plugin}
 */
const originalLocations = (isOwn, folder) => ({
  name: 'original-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /\.[jt]s$/ }, async ({ path }) => {
      const source = isOwn(path) ? readFileSync(path, 'utf8') : '';
      if (!source.includes('import.meta')) return undefined;
      const { code } = await transform(source, { loader: 'ts', define: { 'import.meta': 'originalMeta' } });
      /** @param {string} target */
      const pathOf = (target) => `joinOriginal(__dirname, ${JSON.stringify(relative(folder, target))})`;
      const lines = [
        `import { join as joinOriginal } from 'node:path';`,
        `import { pathToFileURL as originalUrl } from 'node:url';`,
        `const originalMeta = { filename: ${pathOf(path)}, dirname: ${pathOf(dirname(path))} };`,
        `originalMeta.url = originalUrl(originalMeta.filename).href;`,
      ];
      return { contents: [...lines, code].join('\n') };
    });
  },
});

/**
 * @param {string[]} files the bundled files of other packages
 * @returns {string} the name, version and license of each of those packages
 */
function licensesOf(files) {
  const folders = files.flatMap((file) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(file) ?? []);
  const sections = [...new Set(folders)].map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const notices = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
    return [
      `${name} ${version} (${license})`,
      ...notices.map((file) => readFileSync(join(folder, file), 'utf8')),
    ].join('\n\n');
  });
  return `${[...new Set(sections)].toSorted().join('\n\n---\n\n')}\n`;
}
