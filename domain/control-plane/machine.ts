/** The machine that `zonewright control-plane up` starts. */

export const CONTROL_PLANE_MACHINE = {
  instanceType: 't3.small',
  rootVolumeGiB: 12,
  dataVolumeGiB: 10,
} as const;

/** Marks the control plane's resources. Its value is the environment's name. */
export const CONTROL_PLANE_TAG = 'zonewright:control-plane';

/** The ports of the zone proxy's two listeners. No other port of the machine is open. */
export const CONTROL_PLANE_PORTS = { zones: 7234, users: 7235 } as const;

/** The name of the machine's IAM role and instance profile. */
export const CONTROL_PLANE_ROLE = 'zonewright-control-plane';

/** The name of the recipe of the machine's image. */
export const CONTROL_PLANE_RECIPE = 'zonewright-server';

/** The file that the machine's user data writes. */
export const MACHINE_FILE = '/etc/zonewright/control-plane.json';

/** The content of `MACHINE_FILE`. An older image must be able to read it, so fields can only be added. */
export interface MachineFile {
  readonly region: string;
  readonly bucket: string;
  /** The machine serves only while the installation's record has this number. */
  readonly machineNumber: number;
  /** Set on a replacement from the Auto Scaling group, which attaches these itself. */
  readonly takesOver?: { readonly volumeId: string; readonly allocationId: string } | undefined;
}
