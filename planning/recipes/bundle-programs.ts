/** Bundles each program into a single file that needs only Node and the runtime files copied next to it. */
import { readFileSync } from 'node:fs';
import { build, type Plugin } from 'esbuild';
import { CODE_ROOT, modulePath } from '../../bin/installation.ts';

/** The folder next to the programs that holds etcd's .proto files. */
export const ETCD_PROTO_FOLDER = 'etcd-protocol';

/** Bundles programs with esbuild. @param programs entry modules (absolute or checkout-relative), keyed by name */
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
    target: 'node26',
    format: 'esm',
    // esbuild's comments contain local paths. Minifying removes them and makes the output reproducible.
    minifyWhitespace: true,
    minifySyntax: true,
    legalComments: 'none',
    // Keep lines short, because Node prints the source line of an uncaught error.
    lineLimit: 160,
    // Defines the globals that CommonJS modules expect.
    banner: { js: COMMONJS },
    // Stub out `require.resolve`: it is only used to locate workflow code, which these programs do not have.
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

/** Packages that only workflow bundling needs (60 MB). They are left out: a zone's worker runs no workflows. */
const WORKFLOW_ONLY = /^(webpack|@swc\/core|swc-loader|memfs|unionfs|source-map-loader)$/;

/** An esbuild plugin that makes the etcd3 package load its .proto file from the copy next to the bundled program. */
const etcdProtocol: Plugin = {
  name: 'etcd-protocol',
  setup(bundler) {
    bundler.onLoad({ filter: /etcd3\/lib\/connection-pool\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const contents = text.replace('/../proto/rpc.proto', `/${ETCD_PROTO_FOLDER}/rpc.proto`);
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
