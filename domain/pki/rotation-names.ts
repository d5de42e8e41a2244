/** What `pki rotate` can replace, and its phases. The CLI's help loads this file, so it imports nothing. */

/** Each name but `machine-keys` stands for one key in the zone store. */
export const ROTATION_TARGETS = [
  'machine-keys',
  'kubernetes-ca',
  'etcd-ca',
  'front-proxy-ca',
  'discovery-ca',
  'ssh-hosts-ca',
  'ssh-people-ca',
  'services-ca',
  'service-account',
  'secrets-encryption',
] as const;
export type RotationTarget = (typeof ROTATION_TARGETS)[number];

/** Returns the name of a target's folder in `zones/<zone>/pki/`. Machine keys are not stored there. */
export const storedKeyOf = (target: RotationTarget): string | undefined =>
  target === 'machine-keys' ? undefined : target.replace(/-ca$/, '');

/** `trust`: accept the new key besides the old. `use`: sign or encrypt with the new key. `drop`: refuse the old key. */
export const ROTATION_PHASES = ['trust', 'use', 'drop'] as const;
export type RotationPhase = (typeof ROTATION_PHASES)[number];

/** Machine keys need only one phase, because peers trust the CA and not the keys. */
export const phasesOf = (targets: readonly RotationTarget[]): readonly RotationPhase[] =>
  targets.every((target) => target === 'machine-keys') ? ['use'] : ROTATION_PHASES;
