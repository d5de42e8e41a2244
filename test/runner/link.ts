/**
 * Links all test modules as Node would, without running them or checking their types. It finds an import of a file, a
 * package or a name that does not exist, also in a test that only the gate runs.
 */
import { globSync, readFileSync } from 'node:fs';
import { build, type Plugin, transform } from 'esbuild';

/** In a TypeScript file, esbuild would take a missing name for a type, and accept it. */
const stripTypes: Plugin = {
  name: 'strip types',
  setup: (bundler) =>
    bundler.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } };
      const { code } = await transform(readFileSync(path, 'utf8'), { loader: 'ts', tsconfigRaw });
      return { contents: code, loader: 'js' };
    }),
};

/** Returns a message for each broken import below `<root>/test`. */
export async function brokenImports(root: string): Promise<string[]> {
  const files = globSync('test/**/*.ts', { cwd: root });
  const bundle = await build({
    // One entry point for all files, so that each module is linked once.
    stdin: {
      contents: files.map((file) => `import ${JSON.stringify(`./${file}`)};`).join('\n'),
      resolveDir: root,
    },
    absWorkingDir: root,
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    treeShaking: false,
    logLevel: 'silent',
    plugins: [stripTypes],
    // Node adds no file extension.
    resolveExtensions: ['.none'],
    logOverride: { 'import-is-undefined': 'error' },
  }).catch((failure) => failure);
  if (bundle.errors.length > 0)
    return bundle.errors.map(({ location, text }) => `${location?.file}: ${text}`);
  return brokenPackageImports(bundle.outputFiles[0].text);
}

/** The bundle keeps each import of a package, below a comment with the path of the importing file. */
async function brokenPackageImports(bundle: string): Promise<string[]> {
  const problems: string[] = [];
  let file = '';
  for (const [, path, clause = '', name] of bundle.matchAll(
    /^(?:\/\/ (\S+\.\w+)$|import (?:([^;"]*) from )?"([^"]+)";$)/gm,
  )) {
    file = path ?? file;
    // The programs of earlier releases import this package, which a checkout has not built.
    if (name === undefined || name.split('/')[0] === 'zonewright' || !file.startsWith('test/')) continue;
    const exported = await import(name).catch(() => undefined);
    if (exported === undefined) problems.push(`${file}: Cannot load "${name}"`);
    for (const [, wanted] of clause.matchAll(/(?<=\{[^}]*)(?<=[{,]\s*)(\w+)/g))
      if (exported && !(wanted in exported)) problems.push(`${file}: "${name}" does not export "${wanted}"`);
  }
  return problems;
}

if (import.meta.main) {
  const problems = await brokenImports(process.cwd());
  console.log(problems.join('\n'));
  process.exit(problems.length > 0 ? 1 : 0);
}
