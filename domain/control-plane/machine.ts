/** The machine that `zonewright control-plane up` starts. */

export const CONTROL_PLANE_MACHINE = {
  instanceType: 't3.small',
  rootVolumeGiB: 12,
  dataVolumeGiB: 10,
} as const;

/** Marks the control plane's resources. Its value is the environment's name. */
export const CONTROL_PLANE_TAG = 'zonewright:control-plane';
