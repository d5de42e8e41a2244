/**
 * The probe: a temporary instance that opens a TLS connection to the zone proxy before a zone is built. Like a border, it
 * has a public address. It reports through the zone store, as an image builder does.
 */
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { bakePrefix } from '../../image/archive.ts';
import { withStepPrefix, type PlannedStep, type StepName } from '../../plan.ts';
import type { ProxyEndpoint, ZoneFacts } from '../../zone/layout/facts.ts';
import { bakeInfrastructureSteps, machinePlanner } from '../image/bake.ts';
import { bakeId, type BakeInputs } from '../../image/bake.ts';
import { initialZoneLayout } from '../../zone/layout/layout.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import type { BakeNetwork } from '../../zone/spec/bake-network.ts';
import { probeSubnetCidr } from '../../zone/layout/addresses.ts';

const STEP_GROUP = 'probe/';
export const PROBE_STEP: StepName<'instance'> = `${STEP_GROUP}instance`;

export interface ProbePlan {
  readonly address: string;
  readonly bucket: string;
  /** The probe writes its log and result below this prefix, in a folder named after its instance. */
  readonly prefix: string;
  readonly steps: readonly PlannedStep[];
}

export interface ProbeParameters extends ProxyEndpoint {
  readonly region: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly expiresAt?: string | undefined;
}

export type RenderProbeUserData = (parameters: ProbeParameters) => string;

interface ProbeRequest {
  /** The zone's domain or the bake's id. It keeps the IAM names of concurrent probes apart. */
  readonly purpose: string;
  readonly proxy: ProxyEndpoint;
  readonly region: string;
  readonly bucket: string;
  readonly availabilityZone: string;
  readonly network?: BakeNetwork | undefined;
  readonly imageId: string;
  readonly instanceType: string;
  readonly expiresAt?: string | undefined;
}

/** The zone store prefix of all probes of one address and CA. */
export const probePrefix = ({ address, authority }: ProxyEndpoint): string =>
  bakePrefix(`probe-${sha256Hex(canonicalJson({ address, authority })).slice(0, 16)}`);

/** The probe boots the zone's image. It is outside the plan's hash, so it uses only values that the hash covers. */
export function planProbeBeforeZone(
  spec: ZoneSpec,
  facts: ZoneFacts,
  userDataOf: RenderProbeUserData,
): ProbePlan {
  const layout = initialZoneLayout(spec, facts);
  const [availabilityZone = ''] = spec.availabilityZones;
  const { vpc } = spec.network;
  const request = {
    purpose: layout.domain,
    proxy: facts.temporal,
    region: spec.region,
    bucket: facts.bucket,
    availabilityZone,
    network: vpc && { vpc: vpc.id, cidr: probeSubnetCidr(layout.addresses), outbound: vpc.internetGateway },
    imageId: facts.imageId,
    instanceType: spec.border.instanceType,
  };
  const plan = planProbe(request, userDataOf);
  return { ...plan, steps: withZoneTags(layout, plan.steps) };
}

/** The probe boots the bake's source image. */
export function planProbeBeforeBake(
  {
    content,
    network,
    ...place
  }: Pick<ProbeRequest, 'bucket' | 'availabilityZone' | 'network'> & { readonly content: BakeInputs },
  proxy: ProxyEndpoint,
  userDataOf: RenderProbeUserData,
): ProbePlan {
  const request = {
    ...place,
    network: network && { ...network, outbound: network.internetGateway ?? network.outbound },
    purpose: bakeId(content),
    proxy,
    region: content.region,
    imageId: content.sourceImageId,
    instanceType: content.recipe.instanceType,
    expiresAt: content.expiresAt,
  };
  return planProbe(request, userDataOf);
}

function planProbe(
  {
    purpose,
    proxy,
    region,
    bucket,
    availabilityZone,
    network,
    imageId,
    instanceType,
    expiresAt,
  }: ProbeRequest,
  userDataOf: RenderProbeUserData,
): ProbePlan {
  const { address, authority } = proxy;
  const name = `zone-proxy-probe-${sha256Hex(purpose).slice(0, 8)}`;
  const prefix = probePrefix(proxy);
  const access = { read: [`${prefix}*`], write: [`${prefix}*`] };
  const machine = machinePlanner(name, instanceType, network);
  const steps = [
    ...bakeInfrastructureSteps({ region, bucket, availabilityZone, network, access }, name),
    machine('instance', `starting an instance that connects to the zone proxy at ${address}`, {
      imageId,
      userData: userDataOf({ address, authority, region, bucket, prefix, expiresAt }),
      root: { encrypted: true },
    }),
  ];
  return { address, bucket, prefix, steps: withStepPrefix(STEP_GROUP, steps) };
}
