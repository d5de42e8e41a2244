import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { ApiServerError, type KubernetesApi } from './kubernetes.ts';

const objectSchema = z.looseObject({
  metadata: z
    .looseObject({
      namespace: z.string().optional(),
      name: z.string().optional(),
      resourceVersion: z.string().optional(),
    })
    .default({}),
});
const listSchema = z.object({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().default('') }),
  items: z.array(objectSchema),
});
const eventSchema = z.object({
  type: z.enum(['ADDED', 'MODIFIED', 'DELETED', 'BOOKMARK', 'ERROR']),
  object: objectSchema,
});

const PAUSE_MS = 500;
const WATCH_SECONDS = 600;
const PAGE_SIZE = 500;

export interface ObjectCacheOptions<T> {
  /** The objects in the plural, for the log. */
  readonly what: string;
  /** The API path of the collection. */
  readonly path: string;
  readonly selectors?: Readonly<Record<string, string>>;
  /** Reduces an object to the fields that are kept. */
  readonly schema: z.ZodType<T>;
}

/** A cache of Kubernetes objects, kept current by a watch. */
export class ObjectCache<T> {
  readonly #api: KubernetesApi;
  readonly #options: ObjectCacheOptions<T>;
  #objects = new Map<string, T>();
  /** False until the first list succeeds. Until then an empty cache does not mean that there are no objects. */
  hasSynced = false;
  /** Called after each list, and when a field that is kept has changed. */
  onChange = () => {};

  constructor(api: KubernetesApi, options: ObjectCacheOptions<T>) {
    this.#api = api;
    this.#options = options;
  }

  all(): readonly T[] {
    return [...this.#objects.values()];
  }

  /** Lists and watches until aborted, and lists again after every error. */
  async follow(signal: AbortSignal): Promise<void> {
    let lastLogged = '';
    while (!signal.aborted) {
      try {
        for (let version = await this.#list(signal); !signal.aborted; lastLogged = '')
          version = await this.#watch(version, signal);
      } catch (error) {
        if (signal.aborted) return;
        const message = (error as Error).message;
        if (message !== lastLogged) console.error(`cannot list or watch ${this.#options.what}: ${message}`);
        lastLogged = message;
        await sleep(PAUSE_MS, undefined, { signal }).catch(() => {});
      }
    }
  }

  /** Replaces the cache, and returns the resource version of the list. */
  async #list(signal: AbortSignal): Promise<string> {
    const objects = new Map<string, T>();
    for (let token = ''; ;) {
      const path = this.#pathWith({ limit: String(PAGE_SIZE), ...(token === '' ? {} : { continue: token }) });
      const { metadata, items } = listSchema.parse(await this.#api.get(path, signal));
      for (const item of items) objects.set(keyOf(item), this.#options.schema.parse(item));
      token = metadata.continue;
      if (token !== '') continue;
      this.#objects = objects;
      this.hasSynced = true;
      this.onChange();
      return metadata.resourceVersion;
    }
  }

  /** Applies events until the server ends the watch, and returns the resource version to continue from. */
  async #watch(from: string, signal: AbortSignal): Promise<string> {
    const path = this.#pathWith({
      watch: '1',
      allowWatchBookmarks: 'true',
      resourceVersion: from,
      timeoutSeconds: String(WATCH_SECONDS),
    });
    let version = from;
    for await (const document of this.#api.watch(path, signal)) {
      const { type, object } = eventSchema.parse(document);
      // The resource version has expired. The next list catches up.
      if (type === 'ERROR')
        throw new ApiServerError('watch', Number(object['code'] ?? 0), JSON.stringify(object));
      version = object.metadata.resourceVersion ?? version;
      if (type === 'BOOKMARK') continue;
      const kept = type === 'DELETED' ? undefined : this.#options.schema.parse(object);
      if (isDeepStrictEqual(kept, this.#objects.get(keyOf(object)))) continue;
      if (kept === undefined) this.#objects.delete(keyOf(object));
      else this.#objects.set(keyOf(object), kept);
      this.onChange();
    }
    return version;
  }

  #pathWith(query: Readonly<Record<string, string>>): string {
    const { path, selectors } = this.#options;
    return `${path}?${new URLSearchParams({ ...selectors, ...query }).toString()}`;
  }
}

const keyOf = ({ metadata: { namespace, name } }: z.output<typeof objectSchema>): string =>
  `${namespace}/${name}`;
