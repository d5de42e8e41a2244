/** Encryption of Kubernetes Secrets at rest: the zone's key, and the API server's configuration for it. */

/** The stored key pair that the encryption key is derived from. It is stored like a CA, but signs nothing. */
export const SECRETS_ENCRYPTION_KEY = { id: 'secrets-encryption' } as const;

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
