import { costsText, type Costs } from '../../costs.ts';
import { pickInstanceOptions, type InstanceOptions } from '../../resources/instance-options.ts';
import { findOutputReferences, resolveOutputs, type PlannedStep } from '../../plan.ts';
import { resources, type Kind, type PlanOf } from '../../resources/index.ts';
import { securityGroupRuleLines } from '../../zone/state/amend.ts';
import { formatObjectCountsByKind } from '../../zone/kubernetes/initial-resources.ts';
import { labelsText, inheritLabels } from '../node/label.ts';
import { backupsChangeLines } from './backup-settings.ts';
import { formatAutoReplaceSettings } from '../../zone/spec/machine-fields.ts';
import { manifestKey } from '../../zone/state/zone-manifest.ts';
import { delegationPlanLines, type DelegationStatus } from '../../zone/dns/delegation.ts';
import type { MachinePlan } from '../../zone/layout/layout.ts';
import type { ZoneCreationCheck, ZonePlan } from './create.ts';
import { COMPONENT_VERSIONS, EC2_CONTAINERD_VERSION } from '../../zone/spec/versions.ts';
import { poolSettingPhrases } from '../../resources/instance-pool-settings.ts';
import { scalingLines, type ScalingRange } from './scaling.ts';
import { outboundText, type ExistingVpc } from '../../zone/spec/existing-vpc.ts';

const GROUPS = {
  network: 'Network',
  access: 'Access',
  pki: 'Certificate authorities',
  dns: 'DNS',
  machines: 'Machines',
};

/** Optional context to print with a plan. */
export interface PlanPrintContext {
  readonly naming?: DelegationStatus | undefined;
  /** The Kubernetes version. */
  readonly version?: string;
  /** The account's quota usage including this zone, e.g. `VPCs 3 of 5`. */
  readonly quotas?: string;
  readonly scaling?: ScalingRange | undefined;
  /** What pods can reach outside the zone. */
  readonly outside?: readonly string[];
  readonly vpc?: ExistingVpc | undefined;
}

/** Renders a zone's plan for approval: addresses, machines, and resource counts by group. */
export function formatZonePlan(
  plan: ZonePlan,
  costs: Costs,
  { naming, version, scaling, quotas = '', outside = [], vpc }: PlanPrintContext = {},
): string {
  const { zone, domain, region, accountId, bucket, imageId, addresses, machines, steps, gates, hash } = plan;
  const { resources: initial = [] } = plan;
  const isPublic = gates.some(({ gate }) => gate === 'delegation');
  const blocks = [
    [
      `Zone ${domain} in ${region}, account ${accountId}`,
      `  manifest  s3://${bucket}/${manifestKey(zone)} (will be created)`,
      `  image     ${imageId}`,
      ...(version === undefined
        ? []
        : [
            `  versions  Kubernetes ${version}, etcd ${COMPONENT_VERSIONS.etcd}, containerd ${EC2_CONTAINERD_VERSION} (in the built-in recipe, on EC2)`,
          ]),
      `  VPC       ${addresses.vpcCidr}${vpc ? existingVpcText(vpc) : ''}`,
      `  pods      ${addresses.podCidr}, services ${addresses.serviceCidr}`,
      `  costs     ${costsText(costs)}`,
      ...scalingLines(scaling).map((line) => `  scaling   ${line}`),
      ...(quotas === '' ? [] : [`  quotas    with this zone ${quotas}`]),
      ...(plan.selfReplace === undefined
        ? []
        : [`  watch     ${formatAutoReplaceSettings(plan.selfReplace)}`]),
      ...backupsChangeLines({ after: plan.backups }).map((line) => `  backups   ${line}`),
      ...(isPublic
        ? []
        : ['  domain    not public: clients use the addresses of the borders, without HTTPS']),
      `  undo      abort before the zone is up to delete everything${isPublic ? " except the account's delegation set" : ''}`,
    ],
    ['Subnets', ...columns(addresses.subnets.map((each) => [each.name, each.cidr, each.availabilityZone]))],
    ['Instances', ...columns(machines.map(machineColumns))],
    ...additionsBlock('Ports', ingressRuleLines(plan)),
    ...additionsBlock('Outside the zone, pods can use', outside),
    ...additionsBlock('Roles', roleLines(plan)),
    ...additionsBlock('Labels and tags', labelAndTagLines(plan)),
    ...Object.entries(GROUPS).flatMap(([group, title]) => groupBlock(group, title, steps)),
    ...(initial.length === 0
      ? []
      : [['Initial resources', ...columns(initial.map((one) => [one.name, formatObjectCountsByKind(one)]))]]),
    ...(naming === undefined
      ? []
      : [[`Delegation of ${domain}`, ...delegationPlanLines(naming, !isByHand(gates))]]),
    ['Waits for', ...gates.map((gate) => `  ${gateText(gate)}`)],
    [`${steps.length} steps, plan ${hash.slice(0, 12)}`],
  ];
  return `${blocks.map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

const additionsBlock = (title: string, lines: readonly string[]): string[][] =>
  lines.length === 0 ? [] : [[title, ...lines.map((line) => `  + ${line}`)]];

const machineColumns = ({
  name,
  instanceType,
  availabilityZone,
  privateIp,
  podCidr,
  ...machine
}: MachinePlan) => [
  name,
  instanceType,
  availabilityZone,
  privateIp,
  ...(podCidr === undefined ? [] : [`pods ${podCidr}`]),
  ...optionColumns(machine),
  ...poolSettingPhrases(machine),
  ...(machine.dataVolume ? [`/srv/data ${machine.dataVolume.sizeGib} GiB`] : []),
  ...(machine.ephemeral ? ['/srv/scratch'] : []),
];

/** Formats a machine's instance options as table cells, except `ephemeral`, which is printed as its mount point. */
function optionColumns(machine: InstanceOptions): string[] {
  const { ephemeral: _, ...options } = pickInstanceOptions(machine);
  return Object.entries(options).map((option) => option.join(' '));
}

/** A heading such as `Network: 31 to create`, and the count of each resource kind. */
function groupBlock(group: string, title: string, steps: readonly PlannedStep[]): string[][] {
  const own = steps.filter(({ step }) => step.startsWith(`${group}/`));
  if (own.length === 0) return [];
  const shared = own.filter((step) => step.shared);
  const counts = new Map<Kind, number>();
  for (const { kind } of own) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  return [
    [
      `${title}: ${own.length - shared.length} to create${shared.length > 0 ? `, ${shared.length} shared with other zones` : ''}`,
      ...[...counts].map(([kind, count]) => `  ${String(count).padStart(3)} × ${resources[kind].noun}`),
    ],
  ];
}

const existingVpcText = (vpc: ExistingVpc): string =>
  ` of the existing ${vpc.id}; borders use ${vpc.internetGateway}${vpc.outbound ? `, other machines ${outboundText(vpc)}` : ''}`;

const isByHand = (gates: readonly ZoneCreationCheck[]): boolean =>
  gates.some((gate) => gate.gate === 'delegation' && gate.byHand);

function gateText(gate: ZoneCreationCheck): string {
  if (gate.gate === 'health') {
    return `health: etcd, API server at ${gate.apiEndpoint}, ${gate.nodes.length} node(s)${gate.unnamedAddresses ? '' : ', public names'}`;
  }
  const who = gate.byHand ? `to be added to the DNS zone of ${gate.parent} manually` : 'written by this plan';
  return `delegation of ${gate.domain}: NS records ${who}`;
}

function columns(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    `  ${row.map((cell, at) => cell.padEnd(widths[at] ?? cell.length)).join('  ')}`.trimEnd(),
  );
}

/** The ingress rules of each security group, one per line. */
export function ingressRuleLines({ steps }: ZonePlan): string[] {
  const named = ({ plan }: PlannedStep) =>
    resolveOutputs(
      plan,
      new Map(
        findOutputReferences(plan).map(({ $from }) => [
          $from,
          { id: `${steps.find(({ step }) => step === $from)?.role}s` },
        ]),
      ),
    );
  return steps
    .filter(({ kind }) => kind === 'security-group-rules')
    .flatMap((step) =>
      securityGroupRuleLines(named(step)).flatMap((line) =>
        line.startsWith('in ') ? [`${step.role}: ${line.slice(3)}`] : [],
      ),
    );
}

/** The IAM actions of each role, one line per AWS service. Resource ARNs appear only in the JSON plan. */
const roleLines = ({ steps }: ZonePlan): string[] =>
  steps.flatMap(({ kind, role, plan }) => {
    const actions =
      kind === 'role' ? (plan as PlanOf<'role'>).statements.flatMap(({ Action }) => Action) : [];
    const services = Map.groupBy(new Set(actions), (action) => action.split(':')[0]);
    return [...services].map(
      ([service, own]) => `${role}: ${service} ${own.map((action) => action.split(':')[1]).join(', ')}`,
    );
  });

/** The node labels and AWS tags that the user set. */
export function labelAndTagLines({ machines, steps }: ZonePlan): string[] {
  const labelled = Map.groupBy(machines, ({ labels = {} }) => labelsText(inheritLabels(labels)));
  labelled.delete('');
  const tags = steps.find(({ kind }) => kind === 'route-table')?.tags;
  return [
    ...[...labelled].map(([labels, own]) => `${own.map(({ name }) => name).join(', ')}: ${labels}`),
    ...(tags === undefined ? [] : [`AWS tags: ${labelsText(tags)}`]),
  ];
}
