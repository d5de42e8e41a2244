/** What the `control-plane` commands print with `--json`. */

export interface MachineUsage {
  readonly memoryPercent: number;
  readonly rootVolumePercent: number;
  readonly dataVolumePercent: number;
}

export interface TemporalInUse {
  /** Null for the embedded Temporal. */
  readonly address: string | null;
  readonly namespace: string;
  /** The version of the embedded Temporal's program. */
  readonly version: string | null;
}

export interface ControlPlaneStatus {
  readonly healthy: boolean;
  readonly problems: readonly string[];
  /** What needs attention but stops no operation, such as an overdue backup or a revoked Slack token. */
  readonly warnings: readonly string[];
  /** How full the memory and the disks are; null if the machine has not reported it. */
  readonly usage: MachineUsage | null;
  /** Null if the machine has not reported it. */
  readonly temporal: TemporalInUse | null;
  /** The Elastic IP address; null if the first `up` did not get that far. */
  readonly address: string | null;
  readonly release: string;
  readonly imageId: string;
  readonly instanceId: string | null;
  /** The state in EC2, or `missing`. */
  readonly instanceState: string;
  readonly instanceType: string;
  readonly availabilityZone: string;
  /** How often the servers have exited since they were started with the present settings. */
  readonly restarts: number;
  /** When the machine last copied Temporal's database to the bucket. */
  readonly databaseCopiedAt: string | null;
  /** The command that is running, or was interrupted. */
  readonly unfinished: string | null;
}

export interface UpResult extends ControlPlaneStatus {
  /** What the user still has to do. */
  readonly next: readonly string[];
}

export interface Remaining {
  readonly what: string;
  /** The AWS ids or names of the resource and its parts. */
  readonly ids: readonly string[];
  /** The command that deletes it, with anything that must be done first. */
  readonly howToDelete: string;
}
