/** Writes down what AWS is asked and what it answers: a first run on an account teaches more than anybody remembers of it. */
import { createHash } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import type { Client } from './read-requests.ts';

/** One request and its answer, a line of the file. */
export interface RecordedCall {
  readonly at: string;
  /** As the SDK calls its package: `EC2`, `S3`. */
  readonly service: string;
  readonly operation: string;
  readonly input: unknown;
  readonly output?: unknown;
  /** Code and status, where it was refused. */
  readonly refused?: { readonly code: string; readonly status: number | undefined };
}

/**
 * Lets a client write each of its calls to a file, as they end. No secret is in it: what is content and not a name is
 * replaced by its digest, and numbers of accounts by zeros.
 */
export function recorded<C extends Client>(client: C, file = process.env['ZONEWRIGHT_RECORD']): C {
  if (file === undefined) return client;
  client.middlewareStack.add(
    (next, { commandName = '', clientName = '' }) =>
      async (args) => {
        const call = {
          at: new Date().toISOString(),
          service: clientName.replace(/Client$/, ''),
          operation: commandName.replace(/Command$/, ''),
          input: args.input,
        };
        const write = (ended: Partial<RecordedCall>) =>
          appendFileSync(file, `${JSON.stringify(redacted({ ...call, ...ended }))}\n`, { mode: 0o600 });
        try {
          const result = await next(args);
          const { $metadata: _, ...output } = result.output as { readonly $metadata?: unknown };
          write({ output });
          return result;
        } catch (error) {
          const { name, $metadata } = error as Error & { readonly $metadata?: { httpStatusCode?: number } };
          write({ refused: { code: name, status: $metadata?.httpStatusCode } });
          throw error;
        }
      },
    { name: 'recordCalls', step: 'initialize', priority: 'high' },
  );
  return client;
}

/** What is content: of objects, machines and keys. Policies are none: AWS takes them by what they say. */
const CONTENT = /^(Body|UserData|Plaintext|CiphertextBlob|SecretAccessKey|SessionToken)$/;

/** IAM answers policies as URLs have them. */
const ACCOUNT = /(\b|%3A)\d{12}(?=\b|%3A)/gi;

function redacted(value: unknown, name = ''): unknown {
  if (value === undefined || value === null) return value;
  if (CONTENT.test(name)) return digestOf(value);
  if (typeof value === 'string')
    return value.replaceAll(ACCOUNT, (_, before: string) => `${before}000000000000`);
  if (Array.isArray(value)) return value.map((one) => redacted(one));
  if (typeof value !== 'object' || value instanceof Date) return value;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, redacted(one, key)]));
}

/** Of a stream there is none: whoever reads it takes it from the request. */
const digestOf = (content: unknown): string =>
  typeof content === 'string' || content instanceof Uint8Array
    ? `sha256:${createHash('sha256').update(content).digest('hex').slice(0, 12)}`
    : 'a stream';
