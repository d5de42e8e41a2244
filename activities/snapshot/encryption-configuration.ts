/** Adapts a cluster's EncryptionConfiguration to a temporary API server. No error quotes the file, which holds keys. */
import { readFile } from 'node:fs/promises';
import { parseDocument } from 'yaml';
import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';
import { testConnection } from '../../connections/tcp.ts';

const keysOf = (...lengths: number[]) => {
  const secret = z
    .string()
    .refine(
      (text) => lengths.includes(Buffer.from(text, 'base64').length),
      `expected ${lengths.join(' or ')} bytes in base64`,
    );
  return z.object({ keys: z.array(z.object({ name: z.string(), secret })).min(1) }).optional();
};

const providerSchema = z
  .object({
    identity: z.object({}).nullish(),
    aescbc: keysOf(16, 24, 32),
    aesgcm: keysOf(16, 24, 32),
    secretbox: keysOf(32),
    kms: z
      .looseObject({
        name: z.string(),
        endpoint: z.string().startsWith('unix://'),
        apiVersion: z.string().optional(),
      })
      .optional(),
  })
  .refine(
    (provider) => Object.keys(provider).length === 1,
    'expected one of identity, aescbc, aesgcm, secretbox and kms',
  );
type Provider = z.output<typeof providerSchema>;

const schema = z.object({
  kind: z.literal('EncryptionConfiguration'),
  resources: z
    .array(z.object({ resources: z.array(z.string()).min(1), providers: z.array(providerSchema) }))
    .min(1),
});

/**
 * Returns a configuration that reads with the file's providers and writes plain text. A KMS plugin that cannot be used is
 * left out, because the API server would wait for it.
 */
export async function readEncryptionConfiguration(
  path: string,
  report: (line: string) => void,
): Promise<string> {
  const configuration = await parseFile(path);
  for (const entry of configuration.resources) {
    const usable: Provider[] = [{ identity: {} }];
    for (const provider of entry.providers.filter((one) => !('identity' in one))) {
      const problem = provider.kms && (await whyUnusable(provider.kms));
      if (problem === undefined) usable.push(provider);
      else report(`warning: ignoring the KMS provider "${provider.kms?.name}": ${problem}`);
    }
    entry.providers = usable;
  }
  return JSON.stringify({ apiVersion: 'apiserver.config.k8s.io/v1', ...configuration });
}

/** `key` is the name that the prefix of an encrypted value has. */
export type ConfiguredKey =
  | { readonly provider: 'kms'; readonly key: string; readonly endpoint: string }
  | { readonly provider: 'aescbc' | 'aesgcm' | 'secretbox'; readonly key: string; readonly secret: Buffer };

/** The keys and KMS providers of a file. */
export async function readKeys(path: string): Promise<ConfiguredKey[]> {
  const providers = (await parseFile(path)).resources.flatMap((entry) => entry.providers);
  return providers.flatMap((one): ConfiguredKey[] => [
    ...(one.kms ? [{ provider: 'kms', key: one.kms.name, endpoint: one.kms.endpoint } as const] : []),
    ...(['aescbc', 'aesgcm', 'secretbox'] as const).flatMap((provider) =>
      (one[provider]?.keys ?? []).map(({ name, secret }) => ({
        provider,
        key: name,
        secret: Buffer.from(secret, 'base64'),
      })),
    ),
  ]);
}

async function parseFile(path: string): Promise<z.output<typeof schema>> {
  const refuse = (why: string): never => {
    throw new ZonewrightError('InvalidInput', `Cannot read the encryption configuration "${path}": ${why}`);
  };
  const document = parseDocument(await readFile(path, 'utf8').catch((error: Error) => refuse(error.message)));
  const [error] = document.errors;
  if (error) refuse(`line ${error.linePos?.[0].line} is not valid YAML`);
  const parsed = schema.safeParse(document.toJS());
  return (
    parsed.data ??
    refuse(
      parsed.error.issues
        .map((issue) => `${issue.path.join('.') || 'the document'}: ${issue.message}`)
        .join('; '),
    )
  );
}

async function whyUnusable({
  apiVersion,
  endpoint,
}: NonNullable<Provider['kms']>): Promise<string | undefined> {
  if (apiVersion !== 'v2') return 'only KMS v2 is supported';
  // Kubernetes writes an abstract socket as `unix:///@name`.
  const path = endpoint.slice('unix://'.length).replace(/^\/@/, '\0');
  try {
    await testConnection({ path });
    return undefined;
  } catch (error) {
    return `its plugin does not answer at ${endpoint} (${(error as NodeJS.ErrnoException).code ?? 'timeout'})`;
  }
}
