import type { Volumes } from './volumes.ts';

/** Everything that `Machines` needs to boot a machine. Built by the AWS API proxy. */
export interface MachineSpec {
  readonly instanceId: string;
  /** Folders of the image's read-only layers, top layer first. */
  readonly layers: readonly string[];
  /** Initial hostname, such as `ip-172-16-0-10`. cloud-init may change it. */
  readonly hostname: string;
  /** The interface in whose namespace (`Network.machineNamespace`) the machine runs. */
  readonly interfaceId: string;
  /** The memory of its instance type. */
  readonly memoryMiB?: number | undefined;
}

export type ExitReason = 'poweroff' | 'reboot' | 'killed';

export interface Machines {
  /** Mounts the root file system and boots. Resolves once the machine's init runs. Does nothing if already running. */
  boot(spec: MachineSpec): Promise<void>;
  /** Shuts a machine down, killing it after `graceSeconds`. Resolves when its processes are gone. Keeps the disk. */
  stop(instanceId: string, graceSeconds: number): Promise<void>;
  /** Shuts a machine down and boots it again with the same disk. */
  reboot(instanceId: string): Promise<void>;
  /** Simulates a power cut: takes the link down, then sends SIGKILL to the machine's PID 1. Keeps the disk. */
  powerCut(instanceId: string): Promise<void>;
  /** Removes the disk, mounts, cgroups and namespaces of a stopped machine. Idempotent. */
  remove(instanceId: string): Promise<void>;
  readonly volumes: Pick<Volumes, 'attach' | 'detach' | 'remove'>;
  /** Console output since the last boot. As on EC2, only the last 64 KiB. */
  console(instanceId: string): Promise<string>;
  /** Moves a stopped machine's writable layer to `folder`. The machine can no longer boot afterwards. */
  captureLayer(instanceId: string, folder: string): Promise<void>;
  /** Machines with a running process. */
  running(): readonly string[];
  /** Registers a listener for exits that were not requested: power-off, reboot, or an external kill. */
  onExit(listener: (instanceId: string, reason: ExitReason) => void): void;
  /** Stops all machines and removes every mount, cgroup and loop device, including those of a killed run. */
  destroy(): Promise<void>;
}

/** The data that the metadata service serves for an instance. Supplied by the AWS API proxy. */
export interface InstanceMetadata {
  readonly instanceId: string;
  readonly imageId: string;
  readonly instanceType: string;
  readonly rootDeviceName: string;
  readonly hostname: string;
  readonly privateIp: string;
  readonly publicIp?: string;
  readonly macAddress: string;
  readonly interfaceId: string;
  readonly subnetId: string;
  readonly subnetCidr: string;
  readonly vpcId: string;
  /** The primary CIDR block is first. */
  readonly vpcCidrs: readonly string[];
  readonly availabilityZone: string;
  readonly region: string;
  readonly accountId: string;
  readonly securityGroupNames: readonly string[];
  /** Raw bytes, already decoded from base64. */
  readonly userData?: Uint8Array;
  readonly tags: Readonly<Record<string, string>>;
  /** Whether the metadata service exposes the instance's tags (InstanceMetadataTags=enabled). */
  readonly tagsInMetadata: boolean;
  /** Set for a spot instance. `reclaimedAt` is the time in its interruption notice, if it has one. */
  readonly spot?: { readonly reclaimedAt: number | undefined };
  readonly instanceProfile?: { readonly arn: string; readonly id: string; readonly roleName: string };
}

/** Temporary credentials of an instance's role, as served at `iam/security-credentials/<role>`. */
export interface RoleCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly token: string;
  readonly expiration: Date;
}

export interface MetadataSource {
  /** The instance that owns this private address in this VPC. */
  facts(vpcId: string, privateIp: string): Promise<InstanceMetadata | undefined>;
  /** Undefined if the instance has no role that EC2 can assume. */
  credentials(instanceId: string): Promise<RoleCredentials | undefined>;
}

/** How long a machine that is stopped or rebooted gets to shut down: longer than a pod's default grace period. */
export const HALT_SECONDS = 45;
