import type { S3Client } from '@aws-sdk/client-s3';
import type { EtcdAccess } from './cloud/etcd/client.ts';
import type { KubernetesAccess } from './cloud/kubernetes/client.ts';
import type { ScratchSettings } from './etcd/scratch.ts';

/** What the worker of a zone reaches from its border. */
export interface ZoneAccess {
  readonly kubernetes: KubernetesAccess;
  readonly etcd: EtcdAccess;
  /** The etcd of presence and services, as its root. */
  readonly discovery: EtcdAccess;
  readonly backups: BackupAccess;
  /** The sealed objects of an entry of the initial resources, as a JSON list; `undefined` until the signer has answered. */
  readonly resourceSecrets?: ((digest: string) => Promise<string | undefined>) | undefined;
}

/** What backups need on the machine that makes and proves them. */
export interface BackupAccess {
  /** With the machine's own role, which opens the zone's backups to it: to write and to read, never to delete. It also reads the zone's initial resources. */
  readonly s3: S3Client;
  readonly scratch: ScratchSettings;
}
