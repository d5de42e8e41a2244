/** Selects the context in which a cluster is attached, or makes one that has nothing but a bucket. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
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
import { ClientError } from '../../connections/errors.ts';

export interface StoreOptions {
  readonly store?: string;
  readonly storeEndpoint?: string;
  readonly storeRegion?: string;
}

export interface AttachContext {
  readonly context: ZonewrightContext;
  /** Writes the context if it is new, and selects it if none is selected. */
  readonly save: () => void;
}

export function contextForAttaching(options: StoreOptions): AttachContext {
  const selected = currentContextName();
  const name = selected ?? 'backups';
  const isNew = !contextNames().includes(name) && name !== SANDBOX_CONTEXT_NAME && /^[\w.-]+$/.test(name);
  const document = isNew ? newDocument(name, options) : undefined;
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

function bucketOf(store: string): string {
  const [, bucket] = /^(?:s3:\/\/)?([^/:]+)\/?$/.exec(store) ?? [];
  if (bucket !== undefined) return bucket;
  throw new ClientError('usage', `Invalid --store "${store}"`, {
    expectation: 's3://BUCKET, without a folder',
  });
}

/** Settings from AWS's variables are written down, because `serve` may run without those. */
function newDocument(name: string, { store, storeEndpoint, storeRegion }: StoreOptions): object {
  if (store === undefined)
    throw new ClientError(
      'usage',
      `Cannot tell where to store the backups: there is no context "${name}" yet`,
      { expectation: '--store s3://BUCKET' },
    );
  const {
    AWS_REGION,
    AWS_DEFAULT_REGION,
    AWS_ENDPOINT_URL_S3,
    AWS_ENDPOINT_URL,
    AWS_PROFILE: profile,
  } = process.env;
  const endpoint = storeEndpoint ?? (AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL);
  const region = storeRegion ?? (AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1');
  return {
    aws: { region, ...(endpoint && { endpoint }), ...(profile && { profile }) },
    store: { bucket: bucketOf(store) },
    environment: { name },
  };
}

function assertSameStore({ name, aws, store }: ZonewrightContext, options: StoreOptions): void {
  const settings = [
    ['--store', options.store && bucketOf(options.store), store.bucket],
    ['--store-endpoint', options.storeEndpoint, aws.endpoint],
    ['--store-region', options.storeRegion, aws.region],
  ];
  for (const [flag, given, actual] of settings)
    if (given !== undefined && given !== actual)
      throw new ClientError(
        'usage',
        `Cannot use ${flag} "${given}": context "${name}" has ${actual === undefined ? 'none' : `"${actual}"`}`,
        {
          expectation: `no ${flag}, or ZONEWRIGHT_CONTEXT with the name of a new context for this store`,
        },
      );
}
