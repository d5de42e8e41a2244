/**
 * Replaces a module in the running process, without loading its importers again and without writing a file. The importers
 * get a facade, whose exports follow the current copy of the module.
 */
import { registerHooks } from 'node:module';

type Exports = Record<string, unknown>;

const sources = new Map<string, string>();
const currentCopies = new Map<string, Exports>();
let copies = 0;

registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier === 'node:test' ? new URL('collected-tests.ts', import.meta.url).href : specifier,
      context,
    ),
  load: (url, context, next) =>
    sources.has(url)
      ? { format: 'module', source: sources.get(url), shortCircuit: true }
      : next(url, context),
});

/** An importer may have stored a function in a table, so a function looks up the current copy at each call. */
export function facadeExports(url: string, copy: Exports): Exports {
  currentCopies.set(url, copy);
  const forward = (name: string, value: unknown): unknown =>
    typeof value === 'function' && !String(value).startsWith('class ')
      ? (...args) => currentCopies.get(url)[name](...args)
      : value;
  return Object.fromEntries(Object.entries(copy).map(([name, value]) => [name, forward(name, value)]));
}

/** Call it before the first import of the module. */
export function makeReplaceable(url: string, names: readonly string[]): void {
  const original = JSON.stringify(`${url}?original`);
  sources.set(
    url,
    `import { facadeExports } from ${JSON.stringify(import.meta.url)};
     import * as originalCopy from ${original};
     export * from ${original};
     export let ${names.join()};
     export const useCopy = (copy = originalCopy) => ({ ${names.join()} } = facadeExports(import.meta.url, copy));
     useCopy();`,
  );
}

/** Evaluates other code for the module. It has no effect on importers until it is passed to `useCopy`. */
export function loadCopy(url: string, code: string): Promise<Exports> {
  const copyUrl = `${url}?copy=${copies++}`;
  sources.set(copyUrl, code);
  return import(copyUrl).finally(() => sources.delete(copyUrl));
}

/** @param copy default: the module as it is on disk */
export async function useCopy(url: string, copy?: Exports): Promise<void> {
  (await import(url)).useCopy(copy);
}
