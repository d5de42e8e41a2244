/** Describes a change of a zone's settings in the plan of `zone update`. */
import { isEqualJson } from '../../domain/hash.ts';
import { isExternalHostId } from '../../domain/hosts.ts';
import { MACHINE_ROLES } from '../../domain/pki/facts.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import { outdatedConfigKeys } from '../../domain/zone/layout/former-settings.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import {
  describeUpdatedResource,
  ruleDiffLines,
  type ResourceUpdate,
} from '../../domain/zone/state/amend.ts';
import {
  changedSettingKeys,
  manifestWithRequest,
  type SettingsPlan,
  SETTING_KEYS,
} from '../../domain/plans/zone/update-settings.ts';
import type { UpdateRequest } from '../../domain/plans/zone/update.ts';
import { httpsCertificatesFolder } from '../../domain/zone/spec/https.ts';
import { signInSecretName } from '../../domain/zone/spec/sign-in.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { differenceText, valueDifferences } from '../../domain/services/spec/difference.ts';
import { poolScales } from '../../domain/zone/spec/pool-size.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * One line for each changed key of the zone file: `kubernetes.kubelet.maxPods: 60 → 110`. `SETTING_KEYS` are left to
 * `settingChangeLines`, because they can hold webhook URLs and a chart's values.
 */
export const specChangeLines = (before: ZoneSpec, after: ZoneSpec): string[] =>
  valueDifferences(comparedKeys(before), comparedKeys(after)).map(differenceText);

const comparedKeys = ({ workers, kubernetes, ...spec }: ZoneSpec): Fields => ({
  ...spec,
  ...Object.fromEntries(SETTING_KEYS.map((key) => [key, undefined])),
  ...Object.fromEntries(
    workers.map((pool, at) => [`workers[${at}]`, poolScales(pool) ? { ...pool, count: undefined } : pool]),
  ),
  kubernetes: { ...kubernetes, kubelet: kubernetes.kubelet ?? {}, apiServer: kubernetes.apiServer ?? {} },
});

/** The old and new values of the settings, and what the user has to know or do afterwards. */
export async function settingChangeLines(
  manifest: ZoneManifest,
  spec: ZoneSpec,
  temporal: ZoneFacts['temporal'] | undefined,
  readZoneState: () => Promise<ZoneState>,
): Promise<string[]> {
  const { zone, spec: before, facts } = manifest;
  const changed = changedSettingKeys(before, spec);
  const receivers = ({ alerts = [] }: ZoneSpec) =>
    alerts.map(({ webhook }) => URL.parse(webhook)?.host).join(', ') || 'none';
  const secret = signInSecretName(zone);
  return [
    ...(changed.includes('monitoring') ? [`monitoring is turned ${spec.monitoring ? 'on' : 'off'}`] : []),
    ...(changed.includes('alerts')
      ? [`alerts change; receivers: ${receivers(before)} → ${receivers(spec)}`]
      : []),
    ...(changed.includes('awsRoles') ? [awsRolesLine(spec)] : []),
    ...sectionLines('https', before.https, spec.https),
    ...(changed.includes('https') ? await httpsNotes(manifest, spec, readZoneState) : []),
    ...sectionLines('signIn', before.signIn, spec.signIn),
    ...(spec.signIn && spec.signIn.clientId !== before.signIn?.clientId
      ? [`note: store the client secret first, with "zonewright secret set ${secret}"`]
      : []),
    ...(before.signIn && !spec.signIn ? [`note: the secret "${secret}" is kept`] : []),
    ...sectionLines('ingress', before.ingress, spec.ingress),
    ...(temporal ? sectionLines('zone proxy', facts?.temporal, temporal) : []),
  ];
}

const awsRolesLine = ({ awsRoles }: ZoneSpec): string =>
  awsRoles
    ? 'awsRoles is turned on; a running pod gets its role only when it is created again'
    : 'awsRoles is turned off; pods lose their roles when their credentials expire';

function sectionLines(name: string, before: Fields | undefined, after: Fields | undefined): string[] {
  if (before === undefined || after === undefined)
    return before === after ? [] : [`${name} is turned ${after ? 'on' : 'off'}`];
  const text = (value: unknown) => (value === undefined ? 'default' : JSON.stringify(value));
  return Object.keys({ ...before, ...after })
    .filter((key) => !isEqualJson(before[key] ?? null, after[key] ?? null))
    .map((key) =>
      key === 'authority'
        ? `${name}: the CA certificate changes`
        : `${name}: ${key} ${text(before[key])} → ${text(after[key])}`,
    );
}

async function httpsNotes(
  { domain, spec: { https: before } }: ZoneManifest,
  { https: after }: ZoneSpec,
  readZoneState: () => Promise<ZoneState>,
): Promise<string[]> {
  const movesNames = (before?.domain ?? domain) !== (after?.domain ?? domain);
  const services = Object.entries((await readZoneState()).recorded).flatMap(([name, { spec }]) =>
    // An endpoint without a scheme is not published while the zone has no HTTPS.
    spec.public_endpoints.some(({ scheme }) => (scheme === undefined ? after !== undefined : movesNames))
      ? [name]
      : [],
  );
  return [
    ...(services.length === 0
      ? []
      : [`note: run "zonewright service apply" afterwards, to publish the names of ${services.join(', ')}`]),
    ...(before && after && before.directory !== after.directory
      ? ['note: all certificates are ordered again; the old ones are served until then']
      : []),
    ...(before?.hstsSeconds && !after
      ? [
          `note: browsers that have seen the HSTS header refuse plain HTTP for up to ${before.hstsSeconds} seconds`,
        ]
      : []),
  ];
}

/** Why machines are replaced, and what changes in AWS besides machines and the first changes to security groups. */
export function settingsPlanLines(
  manifest: ZoneManifest,
  request: UpdateRequest,
  plan: SettingsPlan | undefined,
): string[] {
  const { first = [], last = [], purge = [], record } = plan ?? {};
  return [
    ...(manifest.settingsUpdate
      ? ['an earlier update of the settings is unfinished; this one finishes it']
      : []),
    ...outdatedMachineLines(manifestWithRequest(manifest, request)),
    ...first.flatMap((update) => updateLines('', update)),
    ...(record?.settingsUpdate.controllerTags
      ? ['the tags by which controllers find subnets, worker nodes and their security group are updated']
      : []),
    ...last.flatMap((update) => updateLines('at the end, ', update)),
    ...(purge.includes(httpsCertificatesFolder(manifest.zone))
      ? ['at the end, the public certificates and the ACME account key are deleted, if there are any']
      : []),
  ];
}

function outdatedMachineLines(next: ZoneManifest): string[] {
  const outdated = next.made.flatMap(({ step, ref }) => {
    const machine = /^machines\/(.+)\/instance$/.exec(step)?.[1] ?? '';
    const role = roleOfMachine(machine);
    const keys = role === undefined ? [] : outdatedConfigKeys(next, role, ref?.id);
    return keys.length === 0 ? [] : [{ machine, role, keys, isHost: isExternalHostId(ref?.id) }];
  });
  const hosts = outdated.flatMap(({ machine, isHost }) => (isHost ? [machine] : [])).join(', ');
  return [
    ...MACHINE_ROLES.flatMap((role) => {
      const keys = new Set(outdated.flatMap((one) => (one.role === role && !one.isHost ? one.keys : [])));
      const names = [...keys].map((key) => (key === 'zoneWorker' ? 'zone proxy' : key)).join(', ');
      return keys.size === 0 ? [] : [`${role}s are replaced to change their configuration: ${names}`];
    }),
    ...(hosts === ''
      ? []
      : [`note: hosts outside EC2 keep their old settings until you remove and join them again: ${hosts}`]),
  ];
}

const updateLines = (when: string, update: ResourceUpdate): string[] => [
  `${when}${describeUpdatedResource(update)}:`,
  ...ruleDiffLines(update).map((line) => `  ${line}`),
];
