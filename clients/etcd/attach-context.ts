/** Selects the context in which a cluster is attached, or makes one that has nothing but a bucket. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { stringify } from 'yaml';
import {
  contextFromDocument,
  contextNames,
  contextPath,
  currentContextName,
  loadContext,
  SANDBOX_CONTEXT_NAME,
  useContext,
  type ZonewrightContext,
} from '../../connections/contexts.ts';
import { bucketOf, storeContextDocument } from '../../connections/store-options.ts';
import type { StoreOptions } from '../../domain/attached-cluster.ts';
import { ClientError } from '../../connections/errors.ts';

export interface AttachContext {
  readonly context: ZonewrightContext;
  /** Writes the context if it is new, and selects it if none is selected. */
  readonly save: () => void;
}

export async function contextForAttaching(options: StoreOptions): Promise<AttachContext> {
  const current = currentContextName();
  // A running sandbox is the default context, but do not use it if `--store` names a different bucket.
  const isOtherStore =
    current === SANDBOX_CONTEXT_NAME &&
    !process.env['ZONEWRIGHT_CONTEXT'] &&
    options.store !== undefined &&
    bucketOf(options.store) !== loadContext().store.bucket;
  const selected = isOtherStore ? undefined : current;
  const name = selected ?? 'backups';
  const isNew = !contextNames().includes(name) && name !== SANDBOX_CONTEXT_NAME && /^[\w.-]+$/.test(name);
  const document = isNew ? await newDocument(name, options) : undefined;
  const context = document ? contextFromDocument(name, document, 'the --store options') : loadContext(name);
  assertSameStore(context, options);
  const save = (): void => {
    const file = contextPath(name);
    if (document && !existsSync(file)) {
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, stringify(document));
    }
    if (selected === undefined) useContext(name);
  };
  return { context, save };
}

function newDocument(name: string, options: StoreOptions): Promise<object> {
  if (options.store !== undefined) return storeContextDocument(name, options.store, options);
  throw new ClientError(
    'usage',
    `Cannot tell where to store the backups: there is no context "${name}" yet`,
    {
      expectation: '--store s3://BUCKET',
    },
  );
}

function assertSameStore({ name, aws, store }: ZonewrightContext, options: StoreOptions): void {
  const settings = [
    ['--store', options.store && bucketOf(options.store), store.bucket],
    ['--store-endpoint', options.storeEndpoint, aws.endpoint],
    ['--store-region', options.storeRegion, aws.region],
    ['--store-cacert', options.storeCacert && resolve(options.storeCacert), aws.caFile],
  ];
  for (const [flag, given, actual] of settings)
    if (given !== undefined && given !== actual)
      throw new ClientError(
        'usage',
        `Cannot use ${flag} "${given}": context "${name}" has ${actual === undefined ? 'none' : `"${actual}"`}`,
        {
          expectation: `the same value; omit ${flag}, or set ZONEWRIGHT_CONTEXT to a new name to create another context`,
        },
      );
}
