/** The context key `payloadEncryption`: the keys that encrypt what zonewright stores in Temporal. */
import { z } from 'zod';

/** The KMS encryption context of a payload key. IAM policies allow decrypting only ciphertexts that have it. */
export const PAYLOAD_KEY_ENCRYPTION_CONTEXT = { purpose: 'zonewright-payloads' } as const;

/** The `encoding` in the metadata of an encrypted payload. */
export const ENCRYPTED_ENCODING = 'binary/encrypted';

/** The global variable by which a worker tells its workflows to encrypt the messages of failures. */
export const ENCRYPTS_FAILURES_GLOBAL = '__zonewrightEncryptsFailures';

export const KEY_ID_PATTERN = /^key-[\da-f]{12}$/;

const keyId = z
  .string()
  .regex(KEY_ID_PATTERN, 'a key id as "zonewright payload-key" prints it, e.g. "key-3f9a61c07b2e"');

const payloadKeySchema = z
  .strictObject({
    id: keyId.meta({ description: 'The id of the key. It is a fingerprint, so a wrong key is detected.' }),
    file: z.string().min(1, 'path of a key file').exactOptional().meta({
      description: 'A file that holds the key: 32 bytes in base64. Default: the key is in "encryptedKey".',
    }),
    kmsKey: z
      .string()
      .regex(/^arn:[\w-]+:kms:[\w-]+:\d{12}:key\/[\w-]+$/, 'the ARN of a KMS key')
      .exactOptional()
      .meta({
        description: 'The ARN of the KMS key that decrypts "encryptedKey". Default: the key is in "file".',
      }),
    encryptedKey: z.base64('base64, as "zonewright payload-key" prints it').min(1).exactOptional().meta({
      description: 'The key, encrypted by "kmsKey". It is not secret. Default: the key is in "file".',
    }),
  })
  .superRefine((key, context) => {
    for (const name of ['kmsKey', 'encryptedKey'] as const)
      if ((key[name] === undefined) === (key.file === undefined))
        context.addIssue({
          code: 'custom',
          path: [name],
          message: 'either "file", or both "kmsKey" and "encryptedKey"',
        });
  });

export const payloadEncryptionSchema = z
  .strictObject({
    keys: z.array(payloadKeySchema).min(1).meta({
      description: 'The keys that can decrypt payloads. "zonewright payload-key" creates one.',
    }),
    encryptWith: keyId.exactOptional().meta({
      description:
        'The id of the key that encrypts new payloads. Requires "zoneProxy". Default: new payloads are not encrypted.',
    }),
  })
  .superRefine(({ keys, encryptWith }, context) => {
    const ids = keys.map(({ id }) => id);
    for (const [index, id] of ids.entries())
      if (ids.indexOf(id) < index)
        context.addIssue({ code: 'custom', path: ['keys', index, 'id'], message: 'each key only once' });
    if (encryptWith !== undefined && !ids.includes(encryptWith))
      context.addIssue({
        code: 'custom',
        path: ['encryptWith'],
        message: `the id of one of "keys": ${ids.join(', ')}`,
      });
  })
  .meta({
    description:
      'Encrypt the inputs, results and other payloads that are stored in Temporal. Default: no encryption.',
  });

export type PayloadEncryptionSettings = z.output<typeof payloadEncryptionSchema>;
export type PayloadKeySettings = z.output<typeof payloadKeySchema>;

interface WithPayloadEncryption {
  readonly payloadEncryption?: PayloadEncryptionSettings;
}

/** Refuses a context that encrypts without a zone proxy. Borders get no key, so they could not read their tasks. */
export function requireZoneProxyForEncryption(
  { payloadEncryption, zoneProxy }: WithPayloadEncryption & { readonly zoneProxy?: unknown },
  context: z.RefinementCtx,
): void {
  if (payloadEncryption?.encryptWith !== undefined && zoneProxy === undefined)
    context.addIssue({
      code: 'custom',
      path: ['zoneProxy'],
      message:
        'a zone proxy, because "payloadEncryption.encryptWith" is set: borders get no key, and the proxy decrypts their tasks',
    });
}

/** The ARNs of the KMS keys that protect a context's payload keys. */
export const payloadKmsKeysOf = ({ payloadEncryption }: WithPayloadEncryption): string[] => [
  ...new Set(payloadEncryption?.keys.flatMap(({ kmsKey }) => kmsKey ?? [])),
];
