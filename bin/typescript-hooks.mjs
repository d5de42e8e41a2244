/** Module hooks that let a Node without type stripping import a checkout's TypeScript, in order to obtain a newer Node. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { transform } from 'esbuild';

/** @type {import('node:module').LoadHook} */
export async function load(url, context, nextLoad) {
  if (!url.endsWith('.ts')) return nextLoad(url, context);
  const file = fileURLToPath(url);
  const { code } = await transform(readFileSync(file, 'utf8'), {
    loader: 'ts',
    sourcefile: file,
    target: `node${process.versions.node}`,
  });
  return { format: 'module', source: code, shortCircuit: true };
}
