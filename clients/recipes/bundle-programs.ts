/** Makes of each program one file that needs nothing but Node, and what it loads while it runs. */
import { readFileSync } from 'node:fs';
import { build, type Plugin } from 'esbuild';
import { CODE_ROOT, modulePath } from '../../bin/installation.ts';

/** Folder beside the programs that holds what etcd speaks. */
export const PROTOCOL = 'etcd-protocol';

/** @param programs names, and the modules that they begin in: paths in the checkout or absolute ones */
export async function bundlePrograms(
  programs: Readonly<Record<string, string>>,
): Promise<readonly { readonly name: string; readonly contents: Uint8Array }[]> {
  const { outputFiles } = await build({
    absWorkingDir: CODE_ROOT,
    entryPoints: Object.fromEntries(Object.entries(programs).map(([name, path]) => [name, modulePath(path)])),
    outdir: CODE_ROOT,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node24',
    format: 'esm',
    // Comments name paths of this computer; without them the bytes depend on the sources only.
    minifyWhitespace: true,
    minifySyntax: true,
    legalComments: 'none',
    // Node shows the line of an uncaught error.
    lineLimit: 160,
    // What CommonJS modules expect of Node.
    banner: { js: COMMONJS },
    // Asked only for modules of workflow code, which no program here has.
    define: { 'require.resolve': 'zwResolve' },
    // Temporal's native module is copied beside the programs. Newer SDKs require it by a literal path.
    external: ['*.node'],
    plugins: [withoutWorkflows, etcdProtocol],
    logLevel: 'error',
  });
  return outputFiles
    .map(({ path, contents }) => ({ name: path.slice(CODE_ROOT.length + 1), contents }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

const COMMONJS = [
  `import { createRequire as zwCreateRequire } from 'node:module';`,
  `const require = zwCreateRequire(import.meta.url);`,
  `const zwResolve = (name) => name;`,
  `const __filename = import.meta.filename, __dirname = import.meta.dirname;`,
].join('');

/** What a worker needs only to bundle and run workflows. A zone worker hosts activities; these would be 60 MB. */
const WORKFLOW_ONLY = /^(webpack|@swc\/core|swc-loader|memfs|unionfs|source-map-loader)$/;

/** What etcd speaks is read from a file when etcd3 is loaded; here it lies beside the program. */
const etcdProtocol: Plugin = {
  name: 'etcd-protocol',
  setup(bundler) {
    bundler.onLoad({ filter: /etcd3\/lib\/connection-pool\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const contents = text.replace('/../proto/rpc.proto', `/${PROTOCOL}/rpc.proto`);
      if (contents === text) throw new Error(`Cannot bundle "${path}": expected it to load rpc.proto`);
      return { contents };
    });
  },
};

const withoutWorkflows: Plugin = {
  name: 'without-workflows',
  setup(bundler) {
    bundler.onResolve({ filter: WORKFLOW_ONLY }, ({ path }) => ({ path, namespace: 'workflow-only' }));
    bundler.onLoad({ filter: /.*/, namespace: 'workflow-only' }, () => ({
      contents: 'module.exports = {};',
    }));
  },
};
