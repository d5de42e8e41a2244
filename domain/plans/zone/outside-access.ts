/** What pods can use outside their zone (`network.egress`, `network.routes`, `awsRoles`): its update, inheritance and text. */
import { tokenIssuerUrl } from '../../aws/token-issuer.ts';
import { parse } from '../../input/parse.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { resources, type PlanOf } from '../../resources/index.ts';
import { initialZoneLayout } from '../../zone/layout/layout.ts';
import { protocolOf, type EgressRule } from '../../zone/spec/outside-networks.ts';
import { zoneSpecSchema, type ZoneSpec } from '../../zone/spec/spec.ts';
import {
  resourceRefsByStep,
  type ManifestEntry,
  type ResourceRef,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { isOutsideStep, outsideSteps } from '../../zone/steps/outside-steps.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { poolSecurityGroupStepIds, poolSecurityGroupSteps } from '../../zone/steps/pool-security-groups.ts';
import { planResourceUpdates, securityGroupRuleLines, type ResourceUpdate } from '../../zone/state/amend.ts';

export interface OutsideAccessUpdate {
  /** What an interrupted update was creating or deleting. It is deleted first, and created again if it is wanted. */
  readonly unfinished: readonly ManifestEntry[];
  readonly create: readonly PlannedStep[];
  readonly remove: readonly ManifestEntry[];
  /** The existing resources that the new ones refer to. */
  readonly uses: Readonly<Record<string, ResourceRef>>;
}

/** Returns `undefined` if the zone has the routes and the published keys that the spec asks for. */
export function planOutsideAccessUpdate(
  { made, facts }: ZoneManifest,
  spec: ZoneSpec,
): OutsideAccessUpdate | undefined {
  if (facts === undefined) return undefined;
  const layout = initialZoneLayout(spec, facts);
  const wanted = withZoneTags(layout, outsideSteps(layout));
  const refs = resourceRefsByStep(made);
  const existing = made.filter(({ step }) => isOutsideStep(step));
  const unfinished = existing.filter(({ ref }) => ref === undefined);
  const create = wanted.filter(({ step }) => !refs.has(step));
  const kept = stepsOfGroupsStillAttached(made, spec);
  const remove = existing.filter(
    ({ step, ref }) => ref && !kept.includes(step) && !wanted.some((one) => one.step === step),
  );
  if (unfinished.length + create.length + remove.length === 0) return undefined;
  const needed = new Set(create.flatMap(dependenciesOf));
  return {
    unfinished,
    create,
    remove,
    uses: Object.fromEntries([...refs].filter(([step]) => needed.has(step))),
  };
}

/** EC2 cannot delete a security group that a node uses. A group that the zone file drops stays until an update finds it unused. */
function stepsOfGroupsStillAttached(made: readonly ManifestEntry[], spec: ZoneSpec): string[] {
  const securityGroupNames = made
    .flatMap(({ kind, plan }) =>
      kind === 'instance' ? ((plan as PlanOf<'instance'>).securityGroupNames ?? []) : [],
    )
    .filter((name) => !poolSecurityGroupSteps(spec).some((step) => step.name === name));
  return poolSecurityGroupStepIds(spec, { securityGroupNames });
}

/** The changes to the rules of the existing groups of `network.securityGroups`. */
export const poolSecurityGroupUpdates = (made: readonly ManifestEntry[], spec: ZoneSpec): ResourceUpdate[] =>
  planResourceUpdates(
    made,
    poolSecurityGroupSteps(spec).filter(
      ({ kind, step }) => kind === 'security-group-rules' && resourceRefsByStep(made).has(step),
    ),
  );

export const outsideAccessUpdateLines = ({ unfinished, create, remove }: OutsideAccessUpdate): string[] => [
  'security groups, routes and AWS roles:',
  ...create.flatMap(({ kind, summary, plan }) => [
    `  + ${summary}`,
    ...(kind === 'security-group-rules' ? securityGroupRuleLines(plan).map((line) => `      ${line}`) : []),
  ]),
  ...[...unfinished, ...remove].map((entry) => `  − ${entryText(entry)}`),
];

function entryText({ kind, step, plan, ref }: ManifestEntry): string {
  if (kind !== 'route') return `${resources[kind].noun} ${ref?.id ?? `of step ${step}`}`;
  const { destination, routeTableId, target } = plan as PlanOf<'route'>;
  return `route to ${destination} through ${Object.values(target).join()}, in ${routeTableId}`;
}

/** Describes what the pods of a new zone can reach. @param bucket the zone store */
export const outsideAccessLines = (
  { network: { egress = [], routes = [], securityGroups = {} }, awsRoles, region }: ZoneSpec,
  bucket: string,
): string[] => [
  egress.length === 0
    ? 'egress: only tcp 80, tcp 443 and udp 123; "network.egress" opens other ports, such as that of a database'
    : 'egress: tcp 80, tcp 443 and udp 123 to 0.0.0.0/0',
  ...egress.map((rule) => `egress: ${trafficText(rule)} to ${rule.cidr}`),
  ...Object.entries(securityGroups).flatMap(([name, group]) =>
    (group.egress ?? []).map(
      (rule) => `egress with security group ${name}: ${trafficText(rule)} to ${rule.cidr}`,
    ),
  ),
  ...routes.map(
    ({ cidr, transitGateway, peerVpc, peerRouteTables = [] }) =>
      `route: ${cidr} through ${transitGateway ?? `a peering with ${peerVpc}, and back from ${peerRouteTables.join(', ')}`}`,
  ),
  ...(awsRoles ? [`AWS roles: those that trust ${tokenIssuerUrl({ bucket, region })}`] : []),
];

const trafficText = (rule: EgressRule): string =>
  protocolOf(rule) === 'all' ? 'everything' : `${protocolOf(rule)} ${rule.port ?? 'on all ports'}`;

/** Copies from `old` each key in `allowed` that `given` omits. Returns the merged spec and the copied keys. */
function withOmittedKeys(given: ZoneSpec, old: ZoneSpec, allowed: readonly string[], zone: string) {
  const network = (['egress', 'routes'] as const).filter(
    (key) => allowed.includes(`network.${key}`) && old.network[key] && !given.network[key],
  );
  const roles =
    allowed.includes('awsRoles') && old.awsRoles && given.awsRoles === undefined ? { awsRoles: true } : {};
  const keys = [...network.map((key) => `network.${key}`), ...Object.keys(roles)];
  if (keys.length === 0) return { spec: given, keys };
  const merged = {
    ...given,
    ...roles,
    network: { ...given.network, ...Object.fromEntries(network.map((key) => [key, old.network[key]])) },
  };
  return { spec: parse(zoneSpecSchema, merged, `the zone file with ${keys.join(', ')} of ${zone}`), keys };
}

const howToDrop = (key: string): string =>
  `to drop it, set it to ${key === 'awsRoles' ? 'false' : '[]'} in the zone file`;

interface SpecWithNotes {
  readonly spec: ZoneSpec;
  readonly notes: readonly string[];
}

/**
 * Fills in the keys that the file of an upgraded or recovered zone leaves out, because its workloads need what they had.
 *
 * @param bucket the zone store of the new zone
 * @throws {InvalidInput} if an inherited route clashes with the new zone's ranges
 */
export function inheritOutsideAccess(
  given: ZoneSpec,
  { zone, spec: old, facts }: Pick<ZoneManifest, 'zone' | 'spec' | 'facts'>,
  bucket: string,
): SpecWithNotes & { readonly inherited: string[] } {
  const lacksRoutes = old.network.routes !== undefined && given.network.routes === undefined;
  const isSameRegion = given.region === old.region;
  const allowed = ['network.egress', ...(isSameRegion ? ['network.routes'] : []), 'awsRoles'];
  const { spec, keys } = withOmittedKeys(given, old, allowed, zone);
  const notes = [
    ...keys.map((key) => `"${key}" is inherited from ${zone}, and updates keep it; ${howToDrop(key)}`),
    ...(lacksRoutes && !isSameRegion
      ? [`"network.routes" of ${zone} is not inherited, because its targets are in ${old.region}`]
      : []),
    ...(old.network.vpc && old.network.vpc.id !== spec.network.vpc?.id
      ? [
          `${zone} is in ${old.network.vpc.id}, but the new zone is not: its pods need a route to reach that VPC`,
        ]
      : []),
    ...(old.awsRoles && spec.awsRoles ? [trustNote(zone, isSameRegion && facts?.bucket === bucket)] : []),
  ];
  return { spec, notes, inherited: keys };
}

/**
 * Keeps the keys that a zone has inherited while its file leaves them out. Any other key was written in the zone file,
 * so a file without it asks for its removal.
 */
export function keepInheritedAccess(
  given: ZoneSpec,
  { zone, spec: old, facts }: ZoneManifest,
): SpecWithNotes {
  const { spec, keys } = withOmittedKeys(given, old, facts?.inherited ?? [], zone);
  const isEmpty = (key: string) =>
    key !== 'awsRoles' && old.network[key === 'network.egress' ? 'egress' : 'routes']?.length === 0;
  const notes = keys
    .filter((key) => !isEmpty(key))
    .map((key) => `"${key}" is kept, because ${zone} inherited it from an earlier zone; ${howToDrop(key)}`);
  return { spec, notes };
}

const trustNote = (zone: string, isSameIssuer: boolean): string =>
  isSameIssuer
    ? `the token issuer is that of ${zone}, so the trust policies of IAM roles need no change`
    : `the token issuer is not that of ${zone}; first add the statement that "zonewright aws issuer" prints to the trust policy of each IAM role`;
