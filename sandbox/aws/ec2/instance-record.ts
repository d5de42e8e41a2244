/** Instance state that the proxy tracks in addition to the emulator's record. */

export type InstanceState = 'pending' | 'running' | 'stopping' | 'stopped' | 'shutting-down' | 'terminated';

export const INSTANCE_STATE_CODES: Readonly<Record<InstanceState, string>> = {
  pending: '0',
  running: '16',
  'shutting-down': '32',
  terminated: '48',
  stopping: '64',
  stopped: '80',
};

export interface InstanceRecord {
  readonly id: string;
  readonly imageId: string;
  /** Layer names in the image store, top layer first. Capturing the machine's writable layer adds one. */
  layers: readonly string[];
  readonly rootDeviceName: string;
  readonly encrypted: boolean;
  /** The instance type. The records of release 0.4.0 lack it. */
  readonly type?: string;
  readonly vCpus: number;
  readonly memoryMiB?: number;
  readonly tenancy: string;
  /** The time of its scheduled retirement. */
  retiresAt?: number;
  /** True for the instance of a one-time spot request. */
  readonly isSpot?: boolean;
  /** Instance store volumes. Their data survives a reboot but not a stop. */
  readonly diskIds: readonly string[];
  readonly interfaceId: string;
  /** True if EC2 lists the instance but no machine boots for it, as in scale tests. See `hollow.ts`. */
  readonly isHollow: boolean;
  /** Network interfaces that are deleted on termination. */
  readonly ownInterfaceIds: readonly string[];
  readonly privateIp: string;
  readonly clientToken?: string;
  /** Public address assigned at launch. An Elastic IP takes precedence. */
  readonly publicIp?: string;
  shutdownBehavior: 'stop' | 'terminate';
  state: InstanceState;
  reason?: { readonly code: string; readonly message: string };
  /** Time of the state change, in EC2's format: `2026-11-21 14:00:00 GMT`. */
  reasonTime?: string;
  /** True if the machine's writable layer became the read-only `layers[0]` and it has not booted since. */
  captured?: boolean;
  /** Final console output of a terminated machine. */
  lastConsole?: string;
  /** The network link is down: the instance is running but fails its status checks. */
  isCutOff?: boolean;
  /** EC2 reports that a volume cannot complete I/O. The machine's disks still work. */
  isDiskStalled?: boolean;
  /** When EC2 terminates this spot instance, once it has given notice. */
  reclaimedAt?: number;
  terminatedAt?: number;
}

export const USER_SHUTDOWN = {
  code: 'Client.UserInitiatedShutdown',
  message: 'Client.UserInitiatedShutdown: User initiated shutdown',
};
export const INSTANCE_INITIATED_SHUTDOWN = {
  code: 'Client.InstanceInitiatedShutdown',
  message: 'Client.InstanceInitiatedShutdown: Instance initiated shutdown',
};
export const BOOT_FAILED = {
  code: 'Server.InternalError',
  message: 'Server.InternalError: Internal error on launch',
};

/** Records a state change and the reason that DescribeInstances will report. */
export function changeInstanceState(
  record: InstanceRecord,
  state: InstanceState,
  reason: { readonly code: string; readonly message: string },
): void {
  record.state = state;
  record.reason = reason;
  record.reasonTime = `${new Date().toISOString().slice(0, 19).replace('T', ' ')} GMT`;
}
