import { canonicalJson, sha256Hex } from '../../hash.ts';
import { mustFit, type PlannedStep, type StepName } from '../../plan.ts';
import { accessSteps, authoritySteps } from '../steps/access-steps.ts';
import type { ZoneAddresses } from '../layout/addresses.ts';
import { balancerSteps } from '../steps/load-balancer-steps.ts';
import { etcdEndpoints } from '../layout/machine-config.ts';
import { delegates, DELEGATION, dnsSteps, HOSTED_ZONE, namingSteps } from '../dns/dns-steps.ts';
import type { ZoneFacts } from '../layout/facts.ts';
import type { RenderedResources } from '../kubernetes/initial-resources.ts';
import { apiEndpoint, layOut, machinesOf, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import { admissionStep, instanceStep, machineSteps, type UserDataOf } from '../steps/machine-steps.ts';
import { borderAddress, networkSteps } from '../steps/network-steps.ts';
import { securityGroupSteps } from '../steps/security-groups.ts';
import type { ZoneSpec } from '../spec/spec.ts';
import { tagged } from '../steps/tagged-steps.ts';
import { joinsLater, withJoins } from './waves.ts';

export { zoneFactsSchema, type ZoneFacts } from '../layout/facts.ts';
export { admissionStep, certificatesStep, instanceStep, type UserDataOf } from '../steps/machine-steps.ts';

/** Everything that a zone is made of, decided before anything is made. Plain JSON. */
export interface ZonePlan {
  /** `zone03` */
  readonly zone: string;
  /** Domain of the environment; what tags call `environment`. */
  readonly environment: string;
  /** `zone03.prod.example.com` */
  readonly domain: string;
  readonly region: string;
  readonly accountId: string;
  readonly bucket: string;
  readonly imageId: string;
  readonly addresses: ZoneAddresses;
  readonly machines: readonly MachinePlan[];
  readonly steps: readonly PlannedStep[];
  readonly gates: readonly ZoneGate[];
  /** What its Kubernetes begins with; absent where that is nothing. */
  readonly resources?: readonly RenderedResources[];
  /** By which rules machines are replaced without another approval; absent where none are. */
  readonly selfReplace?: NonNullable<ZoneSpec['selfReplace']>;
  /** What an approval is given for: the same specification and facts have the same hash, and no others have it. */
  readonly hash: string;
}

/**
 * Plans a zone. Pure: equal arguments give equal plans, byte by byte.
 *
 * @param userDataOf renders a machine's user data: `nodeUserData` of `machine/`
 */
export function planZone(spec: ZoneSpec, facts: ZoneFacts, userDataOf: UserDataOf): ZonePlan {
  const layout = layOut(spec, facts);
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
    steps: tagged(layout, [
      ...networkSteps(layout),
      ...securityGroupSteps(layout),
      ...balancerSteps(layout),
      ...accessSteps(layout),
      ...authoritySteps(layout),
      ...dnsSteps(layout),
      ...withJoins(layout, machineSteps(layout, userDataOf)),
    ]),
    gates: zoneGates(layout),
    ...(spec.selfReplace === undefined ? {} : { selfReplace: spec.selfReplace }),
    ...(facts.resources === undefined ? {} : { resources: facts.resources }),
  };
  mustFit(plan.steps);
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

/** The text that the hash of a plan is the SHA-256 of. */
export function planText(plan: ZonePlan): string {
  const { hash: _, ...rest } = plan;
  return canonicalJson(rest);
}

/** A wait for the world outside: the zone's name must resolve before anything boots in it. */
export interface DelegationGate {
  readonly gate: 'delegation';
  readonly domain: string;
  /** Domain whose zone must hold the NS records. */
  readonly parent: string;
  /** Step whose `nameServers` they must name. */
  readonly nameServersOf: StepName<'hosted-zone'>;
  /** True when a person must add them. */
  readonly byHand: boolean;
  readonly after: readonly string[];
}

/** A look at the whole: the zone is not done before it answers. */
export interface HealthGate {
  readonly gate: 'health';
  readonly etcdEndpoints: readonly string[];
  readonly apiEndpoint: string;
  /** Steps whose instances must be Ready nodes. */
  readonly nodes: readonly StepName<'instance'>[];
  /** Steps whose addresses must be what the public names say, by name. */
  readonly publicNames: Readonly<Record<string, StepName<'elastic-ip'>>>;
  readonly after: readonly string[];
}

export type ZoneGate = DelegationGate | HealthGate;

function zoneGates(layout: ZoneLayout): ZoneGate[] {
  const { domain, spec } = layout;
  const workers = machinesOf(layout, 'worker').filter((worker) => !joinsLater(worker));
  return [
    {
      gate: 'delegation',
      domain,
      parent: spec.environment.domain,
      nameServersOf: HOSTED_ZONE,
      byHand: !delegates(layout),
      after: delegates(layout) ? [DELEGATION] : [HOSTED_ZONE],
    },
    {
      gate: 'health',
      etcdEndpoints: etcdEndpoints(layout),
      apiEndpoint: apiEndpoint(layout),
      nodes: workers.map(({ name }) => instanceStep(name)),
      publicNames: Object.fromEntries(
        machinesOf(layout, 'border').map(({ name, slot }) => [`${name}.${domain}`, borderAddress(slot)]),
      ),
      after: [...workers.map(({ name }) => admissionStep(name)), ...namingSteps(layout)],
    },
  ];
}
