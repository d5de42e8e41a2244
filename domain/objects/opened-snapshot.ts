/** The request and result types between `etcd open` and `workers/open-snapshot.ts`. */
import type { StoreOptions } from '../attached-cluster.ts';
import type { ClusterObject } from './object.ts';
import type { ObjectList } from './summary.ts';

export interface SnapshotRequest extends StoreOptions {
  /** A path or an S3 URL; with `zone`, the name of a backup. */
  readonly snapshot: string;
  readonly zone?: string;
  readonly keyFile?: string;
  readonly encryptionConfig?: string;
  readonly kubernetesVersion?: string;
}

export interface SnapshotSummary {
  readonly revision: string;
  /** The size without compression. */
  readonly bytes: number;
  /** False for a member's `db` file. */
  readonly hasChecksum: boolean;
  readonly keys: number;
  /** The cluster's version, if kubeadm or a node recorded it. */
  readonly kubernetesVersion?: string;
  /** `namespace` is absent for cluster-scoped objects. */
  readonly objects: readonly { readonly namespace?: string; readonly kind: string; readonly count: number }[];
  /** The keys outside the API server's prefix, such as those of OpenShift's own API servers. */
  readonly otherKeys: readonly { readonly prefix: string; readonly count: number }[];
}

/** Objects of one kind that cannot be read for the same reason. */
export interface UnreadableObjects extends ObjectList {
  readonly kind: string;
  readonly cause: 'no-configuration' | 'wrong-key' | 'kms' | 'not-served' | 'webhook' | 'damaged';
  readonly reason: string;
}

export interface ExportedNamespace {
  /** In the order in which to apply them. */
  readonly objects: readonly ClusterObject[];
  readonly notes: readonly string[];
  readonly unreadable: readonly UnreadableObjects[];
}

export interface ServedSnapshot {
  readonly apiServerVersion: string;
  /** The variables that point kubectl and similar programs at the API server. */
  readonly env: Readonly<Record<string, string>>;
  /** Reads every object. */
  check(): Promise<UnreadableObjects[]>;
  /** Reads one object of each encrypted or unknown kind. */
  spotCheck(): Promise<UnreadableObjects[]>;
  exportNamespace(namespace: string): Promise<ExportedNamespace>;
}

export interface OpenedSnapshot {
  readonly summary: SnapshotSummary;
  /** Runs an API server on the snapshot until `use` returns. */
  serve<T>(use: (served: ServedSnapshot) => Promise<T>): Promise<T>;
}

export interface SnapshotRun {
  readonly signal: AbortSignal;
  readonly report: (line: string) => void;
}

export type WithOpenedSnapshot = <T>(
  request: SnapshotRequest,
  run: SnapshotRun,
  use: (opened: OpenedSnapshot) => Promise<T>,
) => Promise<T>;
