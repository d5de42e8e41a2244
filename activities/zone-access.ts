import type { S3Client } from '@aws-sdk/client-s3';
import type { EtcdAccess } from './cloud/etcd/client.ts';
import type { CertificateAccess } from './cloud/kubernetes/client.ts';
import type { ScratchEtcdSettings } from './etcd/scratch.ts';
import type { ServicesAccess } from './service/access.ts';
import type { IngressSettings } from '../domain/machines/ingress.ts';

/** Connection settings of a zone's Temporal worker, which runs on the border. */
export interface ZoneConnectionSettings {
  readonly kubernetes: CertificateAccess;
  readonly etcd: EtcdAccess;
  /** The discovery etcd, accessed as root. It stores service definitions and registrations. */
  readonly discovery: EtcdAccess;
  readonly backups: BackupAccess;
  /** Set if the borders serve Ingresses. */
  readonly ingress?: IngressSettings | undefined;
  readonly router?: ServicesAccess['router'];
  /** Returns the IPv4 addresses of a public DNS name. */
  readonly resolveName?: ((name: string) => Promise<string[]>) | undefined;
  /** Returns a text that a `pki` worker has encrypted for this border, or `undefined` if there is none. */
  readonly readDelivered?: ((id: string) => Promise<string | undefined>) | undefined;
  /**
   * Returns the Kubernetes Secrets of one set of initial resources as JSON, or `undefined` until they are delivered.
   */
  readonly resourceSecrets?: ((digest: string) => Promise<string | undefined>) | undefined;
}

/** What the border needs to take and prove backups. */
export interface BackupAccess {
  /**
   * S3 client with the border's IAM role, which can read initial resources, and read and write (not delete) backups.
   */
  readonly s3: S3Client;
  readonly scratch: ScratchEtcdSettings;
  /** Write nothing to the source: neither the nonce nor the canary Secret. */
  readonly readOnly?: true;
  /** Encrypt snapshots with the first key of this file. It is read at each use, so a new key needs no restart. */
  readonly snapshotKeyFile?: string | undefined;
  /** Compress snapshots. A zone does not, because its directors restore only uncompressed snapshots. */
  readonly compresses?: true;
  /** What is needed to run an API server on a backup. Without it, backups get no canary Secret. */
  readonly apiServer?: {
    /** The kube-apiserver binary. */
    readonly path: string;
    /** Returns a delivered encryption key as an EncryptionConfiguration, or `undefined` if this border has none. */
    readonly readKey: (keyId: string) => Promise<string | undefined>;
  };
}
