/** Encryption of Kubernetes Secrets at rest: the zone's key, and the API server's configuration for it. */
import { z } from 'zod';

/** The stored key pair that the encryption key is derived from. It is stored like a CA, but signs nothing. */
export const SECRETS_ENCRYPTION_KEY = {
  id: 'secrets-encryption',
  /** Id of the director's certificate whose public key encrypts the key in transit. */
  sealedFor: 'apiserver',
} as const;

export const ENCRYPTION_CONFIG_PATH = '/etc/kubernetes/pki/encryption.json';

/** The flags that an image's API server needs. The second lets it start encrypting without a restart. */
export const API_SERVER_ENCRYPTION_FLAGS: readonly string[] = [
  `--encryption-provider-config=${ENCRYPTION_CONFIG_PATH}`,
  '--encryption-provider-config-automatic-reload=true',
];

/** Whether a command line has those flags, and no other value for them. */
export function hasEncryptionFlags(command: string): boolean {
  const given = command.split(/\s+/).filter((word) => word.startsWith('--encryption-provider-config'));
  return given.toSorted().join() === API_SERVER_ENCRYPTION_FLAGS.toSorted().join();
}

/** A key of the API server's `secretbox` provider. */
export interface SecretboxKey {
  /** etcd stores the name in front of each value, so it must never change. Different keys have different names. */
  readonly name: string;
  /** 32 bytes in base64. */
  readonly secret: string;
}

/** How an API server stores the Secrets that it writes. It reads both forms. */
export type SecretsWriteMode = 'plain' | 'encrypted';

/**
 * Renders the file for `kube-apiserver --encryption-provider-config`. The API server writes with the first provider and
 * its first key, and reads with all of them. `identity` is always listed, because an older backup holds plain Secrets.
 */
export function renderEncryptionConfiguration(
  keys: readonly SecretboxKey[],
  write: SecretsWriteMode,
): string {
  const identity = [{ identity: {} }];
  const secretbox = keys.length === 0 ? [] : [{ secretbox: { keys } }];
  const providers = write === 'encrypted' ? [...secretbox, ...identity] : [...identity, ...secretbox];
  const configuration = {
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  };
  return `${JSON.stringify(configuration, null, 2)}\n`;
}

const keysSchema = z.array(z.object({ name: z.string(), secret: z.base64() }));

/** What a director receives, encrypted for it. */
export const directorEncryptionSchema = z.object({
  /** The first key encrypts. During a rotation there is a second. */
  keys: keysSchema,
  /** The keys of earlier rotations. Only a director that restores a backup uses them. */
  retired: keysSchema.optional(),
  write: z.enum(['plain', 'encrypted']),
});
export type DirectorEncryption = z.output<typeof directorEncryptionSchema>;

/** A director's objects in the zone store. They are among its secrets, so they are deleted with its certificates. */
export const directorEncryptionKeys = ({ secrets }: { readonly secrets: (name: string) => string }) => ({
  sealed: secrets('zonewright.encryption-keys'),
  /** Exists once every director can read encrypted Secrets. */
  writeEncrypted: secrets('zonewright.write-encrypted'),
});
