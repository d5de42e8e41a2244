/** Formats a zone for `zone show`: status and addresses first, open operations and problems last. */
import { hasNatGateway } from '../../domain/zone/steps/network-steps.ts';
import { formatDuration } from '../../domain/durations.ts';
import { retentionRulesText } from '../../domain/etcd/retention.ts';
import { rotationWarnings } from '../../domain/pki/rotation.ts';
import { formatTime } from '../../domain/text/time.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { formatTable } from '../../planning/text/table.ts';
import type { MachineView } from '../../planning/zones/machines.ts';
import { autoReplaceStatusLines } from '../../planning/zones/watch.ts';
import type { ZoneOverview } from '../overview/zone.ts';
import type { UnavailableSource } from '../overview/partial-reader.ts';
import { printable, printableMessage } from '../../domain/text/printable.ts';
import { certificateLines } from './certificates.ts';
import { machineReleaseTableLines } from './releases.ts';
import { questionLines } from './screen.ts';
import { ingressText } from '../../domain/zone/layout/endpoints.ts';
import { scalingPoolText } from '../../domain/plans/zone/scaling.ts';
import { outboundText } from '../../domain/zone/spec/existing-vpc.ts';
import { autoscalingStatusLines } from '../../domain/autoscaling/watch.ts';

export function formatZoneOverview(manifest: ZoneManifest, overview: ZoneOverview): string {
  const { domain, state } = manifest;
  const { health, machines, services, problems = [], unseen } = overview;
  const healthSuffix = health === undefined ? '' : `, ${health === 'unknown' ? 'health unknown' : health}`;
  return [
    `${domain}: ${state}${overview.promoted === true ? ', promoted' : ''}${healthSuffix}`,
    ...factLines(manifest, overview),
    ...formatUnavailableSources(unseen),
    ...(machines.length > 0 ? ['', machinesTable(machines)] : []),
    ...machineReleaseTableLines(manifest.zone, overview.releases ?? []),
    ...(overview.certificates === undefined ? [] : certificateLines(overview.certificates)),
    ...(services.length > 0 ? ['', servicesTable(services)] : []),
    ...operationLines(overview),
    ...(problems.length > 0 ? ['', 'problems:', ...problems.map((one) => `  ${printableMessage(one)}`)] : []),
  ].join('\n');
}

const fact = (name: string, value: string): string => `${name.padEnd(10)} ${printableMessage(value)}`;

function factLines(
  manifest: ZoneManifest,
  {
    versions,
    addresses,
    scalingPools = [],
    backups,
    backupProblems = [],
    retention,
    autoscaling,
    watched,
  }: ZoneOverview,
): string[] {
  const { region, accountId, imageId, operation, createdAt, updatedAt } = manifest;
  const { publicPorts, leavesBy, network } = addresses;
  const { vpc } = manifest.spec.network;
  const { last, proven } = backups;
  const etcd = versions.etcd === undefined ? '' : `, etcd ${versions.etcd}`;
  const by = operation === undefined ? '' : ` by ${operation}`;
  return [
    fact('versions', `Kubernetes ${versions.kubernetes}${etcd}, image ${imageId}`),
    fact('ingress', `${ingressText(addresses)}, TCP ${listed(publicPorts)}`),
    fact(
      'egress',
      outboundText(vpc) ??
        (hasNatGateway(manifest) ? listed(Object.values(leavesBy)) : 'the public address of each machine'),
    ),
    fact('network', `${network}${vpc ? ` of ${vpc.id}` : ''} in ${region}, account ${accountId}`),
    ...scalingPools.map((pool) => fact('pool', scalingPoolText(pool))),
    fact('created', `${formatTime(createdAt)} UTC, changed ${formatTime(updatedAt)} UTC${by}`),
    ...rotationWarnings(manifest).map((line) => fact('keys', line)),
    ...(retention === undefined
      ? []
      : [
          fact('backup', last === null ? 'none' : `${last.backup}, ${ago(last.startedAt)}, ${last.state}`),
          fact('proven', proven === null ? 'none' : `${proven.backup}, ${ago(proven.startedAt)}`),
          fact(
            'retention',
            `${retentionRulesText(retention.rules)}, and ${Object.keys(retention.pins).length} pinned`,
          ),
        ]),
    ...backupProblems.map(({ text }) => fact('problem', text)),
    ...(autoscaling ? autoscalingStatusLines(autoscaling) : []).map((line) => fact('scaling', line)),
    ...(watched === undefined || watched === null
      ? []
      : autoReplaceStatusLines(watched).map((line, at) => fact(at === 0 ? 'watched' : '', line))),
  ];
}

const listed = (items: readonly (string | number)[]): string => items.join(', ') || 'none';
const ago = (iso: string): string => `${formatDuration(Date.now() - Date.parse(iso))} ago`;

/** Formats one line for each part of the zone's status that could not be read, with the reason. */
export const formatUnavailableSources = (unseen: readonly UnavailableSource[]): string[] =>
  unseen.map(({ what, because }) => fact(what, `unknown: ${because}`));

export const machinesTable = (machines: readonly MachineView[]): string =>
  formatTable(
    ['node', 'instance', 'state', 'Kubernetes', 'pods', 'type', 'address', 'launched (UTC)'],
    machines.map((one) => [
      one.machine,
      one.instanceId ?? '',
      one.state,
      nodeText(one),
      String(one.kubernetes?.pods ?? ''),
      one.instanceType,
      one.privateIp,
      one.launchedAt.slice(0, 19),
    ]),
  );

/** Formats a machine's Kubernetes node status. Returns an empty string if the machine is not a Kubernetes node. */
function nodeText({ kubernetes }: MachineView): string {
  if (kubernetes === null) return '';
  const { unready, cordoned } = kubernetes;
  return `${unready === undefined ? 'ready' : 'not ready'}${cordoned ? ', cordoned' : ''}`;
}

const servicesTable = (services: ZoneOverview['services']): string =>
  formatTable(
    ['service', 'instances', 'ready', 'version', 'URLs'],
    services.map(({ service, instances, ready, count, version, urls }) => [
      service,
      instances,
      `${ready ?? '?'} of ${count}`,
      version,
      urls.join(' ') || 'internal only',
    ]),
  );

/** The zone's open operations and their questions. */
function operationLines({ operations }: ZoneOverview): string[] {
  if (operations.length === 0) return [];
  const lines = operations.flatMap(({ id, type, state, headline = state, question }) => [
    `  ${id} (${type}): ${printable(headline)}`,
    ...(question === undefined ? [] : questionLines(id, question).map((line) => `    ${line}`)),
  ]);
  return ['', 'open operations:', ...lines];
}
