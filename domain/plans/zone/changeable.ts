/** Which keys of the zone file `zone update` can change in an existing zone. */
import type { InputIssue } from '../../errors.ts';
import { canonicalJson } from '../../hash.ts';
import { INSTANCE_OPTION_NAMES } from '../../resources/instance-options.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { SETTING_KEYS } from './update-settings.ts';

type Section = 'border' | 'director' | 'api' | 'hosts' | 'kubernetes' | 'network';

/** A key of the zone file, such as `tags` or `border.count`. */
type SpecPath =
  | keyof ZoneSpec
  | 'network.vpc.spareCidr'
  | { [S in Section]: `${S}.${keyof NonNullable<ZoneSpec[S]> & string}` }[Section];

const MACHINE_KEYS = ['count', 'instanceType', 'rootVolume', ...INSTANCE_OPTION_NAMES] as const;

/** The zone file keys that can be changed in an existing zone. */
const CHANGEABLE: readonly string[] = [
  'workers',
  'selfReplace',
  'backups',
  'image',
  'kubernetes.version',
  'kubernetes.kubelet',
  'kubernetes.apiServer',
  ...MACHINE_KEYS.flatMap((key) => [`border.${key}`, `director.${key}`] as const),
  'director.etcdQuotaGib',
  'border.publicPorts',
  'border.sshFrom',
  'border.spot',
  'director.spot',
  'labels',
  'tags',
  'api.from',
  'network.egress',
  'network.routes',
  'network.vpc.spareCidr',
  'network.securityGroups',
  'kubernetes.networkPolicy',
  'hosts.proxy',
  'hosts.packages',
  'hostVolumes',
  ...SETTING_KEYS,
  'kubernetes.encryptSecrets',
  'kubernetes.hardened',
] satisfies SpecPath[];

type Fields = Readonly<Record<string, unknown>>;

/** Returns an issue for each key that differs between the two specs and cannot be changed. */
export function unchangeableIssues(zone: string, before: Fields, wanted: Fields, above = ''): InputIssue[] {
  return [...new Set([...Object.keys(before), ...Object.keys(wanted)])].flatMap((name) => {
    const path = above + name;
    const had = before[name];
    const value = wanted[name];
    if (CHANGEABLE.includes(path) || textOf(had) === textOf(value)) return [];
    if (had && value && CHANGEABLE.some((one) => one.startsWith(`${path}.`)))
      return unchangeableIssues(zone, had as Fields, value as Fields, `${path}.`);
    const expected = `${textOf(had)}, the current value in zone "${zone}": this key cannot be changed in a running zone; use "zonewright zone upgrade"`;
    return [{ path, value, expected }];
  });
}

const textOf = (value: unknown): string => canonicalJson(value ?? null);
