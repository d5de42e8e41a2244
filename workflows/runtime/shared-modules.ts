/**
 * Loads `domain/` and its libraries once per Temporal worker. The SDK otherwise evaluates every module again for each
 * workflow, and each cached workflow then holds its own copy of every zod schema.
 *
 * Shared modules must keep no state that a workflow can observe, and must not import `workflows/`.
 * `workers/bundle.ts` lists this file under `preloadModules`, so it runs before the first workflow exists.
 */

/** Webpack's variables. A module's id is its path (`workers/module-names.ts`). */
declare const __webpack_modules__: Readonly<Record<string, unknown>>;
declare const __webpack_require__: (id: string) => unknown;

const globals = globalThis as unknown as Record<string, unknown>;
const loaded = globals['__webpack_module_cache__'] as Readonly<Record<string, object | undefined>>;
const ids = Object.keys(__webpack_modules__);
const loadedBySdk = new Set(ids.filter((id) => loaded[id] !== undefined));

for (const id of ids) if (/^(domain|machine)\//.test(id)) __webpack_require__(id);

// The SDK deep-freezes preloaded modules and global variables, but zod completes a schema when it is first used.
// The SDK does not descend into an object that is already frozen, so freeze only webpack's record of each module.
for (const id of ids) if (!loadedBySdk.has(id)) Object.freeze(loaded[id]);
// zod keeps its own references to these.
delete globals['__zod_globalConfig'];
delete globals['__zod_globalRegistry'];

export {};
