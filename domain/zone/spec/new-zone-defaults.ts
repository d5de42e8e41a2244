/**
 * The keys of the `kubernetes` section that are on by default only in new zones. A zone file that leaves one out keeps
 * the value that an existing zone has.
 */
import type { ZoneSpec } from './spec.ts';

const KEYS = ['encryptSecrets', 'hardened', 'networkPolicy'] as const;

type Settings = Pick<ZoneSpec['kubernetes'], (typeof KEYS)[number]>;

const definedIn = (settings: Settings): Settings =>
  Object.fromEntries(KEYS.flatMap((key) => (settings[key] === undefined ? [] : [[key, settings[key]]])));

/** Sets those of the keys that `settings` has. */
export const withKubernetesSettings = (spec: ZoneSpec, settings: Settings): ZoneSpec => ({
  ...spec,
  kubernetes: { ...spec.kubernetes, ...definedIn(settings) },
});

/** Fills in the keys that a spec leaves out. */
export const withKubernetesDefaults = (spec: ZoneSpec, defaults: Settings): ZoneSpec =>
  withKubernetesSettings(spec, { ...defaults, ...definedIn(spec.kubernetes) });
