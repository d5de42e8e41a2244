/** Records AWS requests and responses in the file named by `ZONEWRIGHT_RECORD`, to analyze a run on a real account. */
import { createHash } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import type { SdkClient } from './mutation-check.ts';

/** One line of the recording file: an AWS request and its response. */
export interface RecordedCall {
  readonly at: string;
  /** The SDK client's name: `EC2`, `S3`. */
  readonly service: string;
  readonly operation: string;
  readonly input: unknown;
  readonly output?: unknown;
  /** Error code and HTTP status, if the request failed. */
  readonly refused?: { readonly code: string; readonly status: number | undefined };
}

/**
 * Makes a client append each completed call to a file. The file holds no secrets: payloads are replaced by their
 * digest, and account ids by zeros.
 */
export function withRequestRecording<C extends SdkClient>(
  client: C,
  file = process.env['ZONEWRIGHT_RECORD'],
): C {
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
        const write = (outcome: Partial<RecordedCall>) =>
          appendFileSync(file, `${JSON.stringify(redacted({ ...call, ...outcome }))}\n`, { mode: 0o600 });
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

/** Request and response fields to redact: object bodies, user data and keys. IAM policies are recorded in full. */
const CONTENT = /^(Body|UserData|Plaintext|CiphertextBlob|SecretAccessKey|SessionToken)$/;

/** Matches an account id, also in the URL-encoded policies that IAM returns. */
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

/** Returns a short SHA-256 digest of a payload. A stream gets none, because reading it would consume the body. */
const digestOf = (content: unknown): string =>
  typeof content === 'string' || content instanceof Uint8Array
    ? `sha256:${createHash('sha256').update(content).digest('hex').slice(0, 12)}`
    : 'a stream';
