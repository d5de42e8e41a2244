/**
 * Builds `dist/`, the content of the npm package: the source folders with every `.ts` file compiled to `.js` and every other
 * file copied with its mode, and the CLI's bundle. npm runs this as `prepare`.
 */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requireSupportedNode, ROOT, runLauncher } from './launcher.mjs';
import { hasPackages, installPackages } from './packages.mjs';

const DIST = join(ROOT, 'dist');
const CODE_FOLDERS = [
  'activities',
  'agents',
  'clients',
  'connections',
  'domain',
  'machine',
  'planning',
  'sandbox',
  'toolchain',
  'workers',
  'workflows',
];
/** The tools of tests and benchmarks. */
const DEVELOPMENT_TOOLS = 'toolchain/development';
/** A project of its own, which a user copies. It is shipped only as source. */
const TEAM_EXAMPLE = 'examples/team-workflow';
/** The library's type declarations. These files hold only types, so they are shipped as they are, as `.d.ts` files. */
const DECLARATIONS = [
  'clients/library/api.ts',
  'clients/library/operation-types.ts',
  'clients/library/workflow-api.ts',
];
/** A relative import of a `.ts` file, as esbuild prints it. */
const TYPESCRIPT_IMPORT = /(\bfrom |\bimport |\bimport\(\s*)"(\.\.?\/[^"]+)\.ts"/g;

/**
 * @param {string} folder relative to the checkout
 * @returns {string[]} the files below it, without hidden ones such as `.env`
 */
function filesIn(folder) {
  return readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !name.startsWith('.'))
    .flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      return entry.isDirectory() ? filesIn(path) : [path];
    });
}

/** @returns {string[]} */
function shippedFiles() {
  return [
    'bin/installation.ts',
    // Only a checkout has this script. The package's command is `bin/cli.mjs`.
    ...CODE_FOLDERS.flatMap(filesIn).filter((path) => path !== 'clients/cli/zonewright'),
    ...filesIn('examples').filter((path) => !path.startsWith(`${TEAM_EXAMPLE}/`)),
    ...filesIn('schema').filter((path) => path.endsWith('.json')),
  ].filter((path) => !path.startsWith(`${DEVELOPMENT_TOOLS}/`));
}

/** @param {string} path relative to the checkout */
async function buildFile(path) {
  const source = join(ROOT, path);
  const target = join(DIST, path);
  mkdirSync(dirname(target), { recursive: true });
  if (!path.endsWith('.ts')) return copyFileSync(source, target);
  const { transform } = await import('esbuild');
  const { code } = await transform(readFileSync(source, 'utf8'), {
    loader: 'ts',
    sourcefile: path,
    target: 'node26',
    charset: 'utf8',
    // Keeps the same imports as Node does when it strips types.
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  writeFileSync(target.replace(/\.ts$/, '.js'), code.replace(TYPESCRIPT_IMPORT, '$1"$2.js"'));
}

/** @param {string} path relative to the checkout */
function buildDeclaration(path) {
  const text = readFileSync(join(ROOT, path), 'utf8').replace(/( from '\.[^']+)\.ts'/g, "$1.js'");
  writeFileSync(join(DIST, path.replace(/\.ts$/, '.d.ts')), text);
}

async function buildPriceList() {
  const { parse } = await import('yaml');
  const prices = parse(readFileSync(join(ROOT, 'planning/account/prices.yaml'), 'utf8'), { merge: true });
  writeFileSync(join(DIST, 'planning/account/prices.json'), JSON.stringify(prices));
}

await runLauncher(async () => {
  requireSupportedNode();
  // `npm pack` and `npm install --global` run `prepare` without installing the dependencies first.
  if (!hasPackages()) installPackages();
  rmSync(DIST, { recursive: true, force: true });
  await Promise.all(shippedFiles().map(buildFile));
  DECLARATIONS.forEach(buildDeclaration);
  await buildPriceList();
  mkdirSync(join(DIST, DEVELOPMENT_TOOLS));
  writeFileSync(join(DIST, DEVELOPMENT_TOOLS, 'index.js'), 'export const DEVELOPMENT_TOOLS = {};\n');
  const { name, version, type, dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const manifest = JSON.stringify({ name, version, type, dependencies }, null, 2);
  writeFileSync(join(DIST, 'package.json'), `${manifest}\n`);
  const { bundleCli } = await import('./bundle-cli.mjs');
  await bundleCli(join(DIST, 'clients/cli/run-process.js'), join(DIST, 'cli-bundle'));
});
