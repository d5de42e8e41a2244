/** How `kubernetes.kubelet` and `kubernetes.apiServer` of the zone file reach `machine.json`. */
import { canonicalJson } from '../hash.ts';
import type { MachineRole } from '../pki/facts.ts';

type Settings = Readonly<Record<string, unknown>>;

export interface ComponentSettings {
  readonly kubelet?: Settings | undefined;
  readonly apiServer?: Settings | undefined;
}

const ROLE_OF = { apiServer: 'director', kubelet: 'worker' } as const;

/** The keys that have any setting. An empty section means the same as none. */
export const componentsWithSettings = (given: ComponentSettings): (keyof ComponentSettings)[] =>
  (['apiServer', 'kubelet'] as const).filter((key) => Object.keys(given[key] ?? {}).length > 0);

/** The settings for machines of a role. They are sorted, so that their order in the file changes no plan. */
export function componentSettingsFor(
  role: MachineRole,
  given: ComponentSettings,
): ComponentSettings | undefined {
  const key = componentsWithSettings(given).find((one) => ROLE_OF[one] === role);
  return key && { [key]: JSON.parse(canonicalJson(given[key])) as Settings };
}

/**
 * The API server adds up repeated flags for feature gates, APIs and admission plugins, so these flags do not override
 * zonewright's.
 */
export const extraApiServerFlags = ({ apiServer = {} }: ComponentSettings): string[] =>
  Object.entries(apiServer).map(([name, value]) => `--${name}=${[value].flat().join(',')}`);
