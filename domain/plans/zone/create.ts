import { hashPlan } from '../hash.ts';
import { validateSteps, type PlannedStep, type StepName } from '../../plan.ts';
import { iamSteps, certificateAuthoritySteps } from '../../zone/steps/access-steps.ts';
import type { ZoneAddresses } from '../../zone/layout/addresses.ts';
import { balancerSteps } from '../../zone/steps/load-balancer-steps.ts';
import { etcdEndpoints } from '../../zone/layout/machine-config.ts';
import {
  managesDnsDelegation,
  DELEGATION_STEP,
  dnsSteps,
  HOSTED_ZONE_STEP,
  publicDnsStepIds,
} from '../../zone/dns/dns-steps.ts';
import type { ZoneFacts } from '../../zone/layout/facts.ts';
import type { RenderedResources } from '../../zone/kubernetes/initial-resources.ts';
import {
  apiEndpoint,
  initialZoneLayout,
  machinesWithRole,
  type MachinePlan,
  type ZoneLayout,
} from '../../zone/layout/layout.ts';
import {
  nodeAdmissionStepId,
  instanceStep,
  machineSteps,
  type RenderUserData,
} from '../../zone/steps/machine-steps.ts';
import { borderAddressStep, networkSteps } from '../../zone/steps/network-steps.ts';
import { securityGroupSteps } from '../../zone/steps/security-groups.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { withGenesisHost } from '../../zone/steps/host-steps.ts';
import { assertSpecAllowsGenesis } from './genesis.ts';
import { joinsAfterZoneIsActive, addNodeStepsForLateJoiners } from './waves.ts';
import { outsideSteps } from '../../zone/steps/outside-steps.ts';
import { hasPublicDomain } from '../../zone/dns/public-domain.ts';
import { hasScalingPool } from '../../zone/spec/pool-size.ts';

/** All resources of a new zone, planned before any of them is created. Plain JSON. */
export interface ZonePlan {
  /** The zone's name, e.g. `zone03`. */
  readonly zone: string;
  /** The environment's domain, which is also the value of the `environment` tag. */
  readonly environment: string;
  /** The zone's DNS domain, e.g. `zone03.prod.example.com`. */
  readonly domain: string;
  readonly region: string;
  readonly accountId: string;
  readonly bucket: string;
  readonly imageId: string;
  readonly addresses: ZoneAddresses;
  readonly machines: readonly MachinePlan[];
  readonly steps: readonly PlannedStep[];
  readonly gates: readonly ZoneCreationCheck[];
  /** Initial Kubernetes resources. Absent if there are none. */
  readonly resources?: readonly RenderedResources[];
  /** Rules for replacing unhealthy machines automatically. Absent if automatic replacement is disabled. */
  readonly selfReplace?: NonNullable<ZoneSpec['selfReplace']>;
  /** The pools, if any of them scales. The approval covers the nodes that they add later. */
  readonly pools?: ZoneSpec['workers'];
  /** The backup schedule and retention rules. Absent if the zone file has none. */
  readonly backups?: NonNullable<ZoneSpec['backups']>;
  /** SHA-256 of the plan, which the user approves. The same inputs always give the same hash. */
  readonly hash: string;
}

/**
 * Plans a new zone. Pure: equal arguments give byte-identical plans.
 *
 * @param userDataOf renders a machine's user data: `nodeUserData` of `machine/`
 */
export function planZone(spec: ZoneSpec, facts: ZoneFacts, userDataOf: RenderUserData): ZonePlan {
  if (facts.genesis) assertSpecAllowsGenesis(spec, facts.genesis, 'the zone file');
  const layout = initialZoneLayout(spec, facts);
  const plan = {
    zone: layout.zone,
    environment: spec.environment.domain,
    domain: layout.domain,
    region: spec.region,
    accountId: facts.accountId,
    bucket: facts.bucket,
    imageId: facts.imageId,
    addresses: layout.addresses,
    machines: layout.machines,
    steps: withZoneTags(layout, [
      ...networkSteps(layout),
      ...securityGroupSteps(layout),
      ...balancerSteps(layout),
      ...iamSteps(layout),
      ...certificateAuthoritySteps(layout),
      ...outsideSteps(layout),
      ...dnsSteps(layout),
      ...addNodeStepsForLateJoiners(layout, withGenesisHost(layout, machineSteps(layout, userDataOf))),
    ]),
    gates: zoneGates(layout),
    ...(spec.selfReplace === undefined ? {} : { selfReplace: spec.selfReplace }),
    ...(hasScalingPool(spec) && { pools: spec.workers }),
    ...(spec.backups === undefined ? {} : { backups: spec.backups }),
    ...(facts.resources === undefined ? {} : { resources: facts.resources }),
  };
  validateSteps(plan.steps);
  return { ...plan, hash: hashPlan(plan) };
}

/** Waits until the zone's domain is delegated. No machine boots before that. */
export interface DnsDelegationCheck {
  readonly gate: 'delegation';
  readonly domain: string;
  /** The parent domain, which must hold the NS records. */
  readonly parent: string;
  /** Id of the step that creates the hosted zone, whose name servers the NS records must list. */
  readonly nameServersOf: StepName<'hosted-zone'>;
  /** True if the user must add the NS records. */
  readonly byHand: boolean;
  readonly after: readonly string[];
}

/** The final health check. The zone becomes active only after it passes. */
export interface FinalZoneHealthCheck {
  readonly gate: 'health';
  readonly etcdEndpoints: readonly string[];
  readonly apiEndpoint: string;
  /** Ids of the steps that launch worker nodes. Each of those instances must become a Ready node. */
  readonly nodes: readonly StepName<'instance'>[];
  /** Ids of the steps that allocate Elastic IPs, keyed by the public DNS name that must resolve to each. */
  readonly publicNames: Readonly<Record<string, StepName<'elastic-ip'>>>;
  /** Ids of those steps in a zone without a public domain, whose `publicNames` is empty. */
  readonly unnamedAddresses?: readonly StepName<'elastic-ip'>[];
  readonly after: readonly string[];
}

export type ZoneCreationCheck = DnsDelegationCheck | FinalZoneHealthCheck;

function zoneGates(layout: ZoneLayout): ZoneCreationCheck[] {
  const { domain, spec } = layout;
  const workers = machinesWithRole(layout, 'worker').filter((worker) => !joinsAfterZoneIsActive(worker));
  const borders = machinesWithRole(layout, 'border');
  const health: FinalZoneHealthCheck = {
    gate: 'health',
    etcdEndpoints: etcdEndpoints(layout),
    apiEndpoint: apiEndpoint(layout),
    nodes: workers.map(({ name }) => instanceStep(name)),
    publicNames: Object.fromEntries(
      borders.map(({ name, slot }) => [`${name}.${domain}`, borderAddressStep(slot)]),
    ),
    after: [...workers.map(({ name }) => nodeAdmissionStepId(name)), ...publicDnsStepIds(layout)],
  };
  if (!hasPublicDomain(spec))
    return [{ ...health, publicNames: {}, unnamedAddresses: Object.values(health.publicNames) }];
  return [
    {
      gate: 'delegation',
      domain,
      parent: spec.environment.domain,
      nameServersOf: HOSTED_ZONE_STEP,
      byHand: !managesDnsDelegation(layout),
      after: managesDnsDelegation(layout) ? [DELEGATION_STEP] : [HOSTED_ZONE_STEP],
    },
    health,
  ];
}
