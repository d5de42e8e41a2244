import { AGENTS } from '../../agents.ts';
import { LOG_AGENTS } from '../../machines/logs.ts';
import { MONITORING_AGENTS } from '../../machines/monitoring.ts';
import { partitionOf } from '../../aws/partitions.ts';
import { validateSteps, output, type OutputReference, type PlannedStep, type StepName } from '../../plan.ts';
import type { ImageFeature } from '../../recipe.ts';
import { storeKmsPolicyStatement } from '../../store/keys.ts';
import type { Volume } from '../../volume.ts';
import type { BakeInputs } from '../../image/bake.ts';
import { AWS_ROLES_AGENT } from '../../machines/aws-roles.ts';
import { BUILDER_POLICY_STEP } from '../../resources/builder-policy.ts';
import {
  BAKE_TAG,
  RELEASE_TAG,
  AGENTS_TAG,
  KUBERNETES_TAG,
  KUBERNETES_PATCH_TAG,
  ETCD_TAG,
  SECURITY_UPDATES_TAG,
  ENCRYPTION_TAG,
  HARDENING_TAG,
} from '../../image/tags.ts';
import type { BakeNetwork } from '../../zone/spec/bake-network.ts';
import { routeTargetOf } from '../../resources/route.ts';

export const BUILDER_STEP: StepName<'instance'> = 'builder';
export const IMAGE_STEP: StepName<'image'> = 'image';
export const BOOT_TEST_STEP: StepName<'instance'> = 'boot-test';

export interface BakePlan {
  /** The temporary network and IAM role. */
  readonly surroundings: readonly PlannedStep[];
  /** The temporary machine that installs the recipe and powers off. */
  readonly builder: readonly PlannedStep[];
  /** The resulting image, created from the stopped builder. */
  readonly image: readonly PlannedStep[];
  /** The temporary machine that boots from the image and tests it. */
  readonly tester: readonly PlannedStep[];
  readonly verification: readonly PlannedStep[];
}

export interface BakePlanInput extends Omit<BakeInfrastructure, 'region'> {
  readonly id: string;
  readonly content: BakeInputs;
  /** The user data of the instance that builds the image, and of the instance that boot-tests it. */
  readonly userData: { readonly builder: string; readonly tester: string };
}

/** Plans every AWS resource of an image build, before any is created. */
export function planBake(input: BakePlanInput): BakePlan {
  const { id, content, userData } = input;
  const name = `bake-${content.recipe.name}-${id.slice(0, 8)}`;
  const machine = machinePlanner(name, content.recipe.instanceType, input.network);
  const { options, rootVolume: volume } = content.recipe;
  const plan: BakePlan = {
    surroundings: bakeInfrastructureSteps({ ...input, region: content.region }, name),
    builder: [
      machine(BUILDER_STEP, `starting the builder of ${name}`, {
        imageId: content.sourceImageId,
        userData: userData.builder,
        // The snapshots, and so the image, inherit the root volume's encryption.
        root: { encrypted: options.encrypted, ...(volume && { volume }) },
      }),
    ],
    image: [
      {
        step: IMAGE_STEP,
        kind: 'image',
        name: `zonewright-${content.recipe.name}-${id}`,
        summary: 'creating an AMI from the stopped builder',
        plan: {
          instanceId: output(BUILDER_STEP),
          imageName: `zonewright-${content.recipe.name}-${id}`,
          description: `${content.recipe.name} ${content.recipe.digest.slice(0, 12)} on ${content.sourceImageId}`,
          lineage: lineage(id, content),
        },
      },
    ],
    tester: [
      machine(BOOT_TEST_STEP, 'booting the new image to test it', {
        imageId: output(IMAGE_STEP),
        userData: userData.tester,
      }),
    ],
    verification: [
      {
        step: 'verification',
        kind: 'image-verification',
        name,
        summary: 'marking the image verified',
        plan: { imageId: output(IMAGE_STEP), digest: id, imdsV2Only: options.imdsV2Only },
      },
    ],
  };
  validateSteps(Object.values(plan).flat());
  return plan;
}

/** The tags that record which Kubernetes and etcd an image has, as far as its boot test checks that. */
export const versionTags = ({
  kubernetes,
  kubernetesPatch,
  etcd,
}: BakeInputs['recipe']): Record<string, string> => ({
  ...(kubernetes === undefined ? {} : { [KUBERNETES_TAG]: kubernetes }),
  ...(kubernetesPatch === undefined ? {} : { [KUBERNETES_PATCH_TAG]: kubernetesPatch }),
  ...(etcd === undefined ? {} : { [ETCD_TAG]: etcd }),
});

/** The tags that record an image's origin. */
const lineage = (
  id: string,
  { sourceImageId, securityUpdates, recipe }: BakeInputs,
): Record<string, string> => ({
  [BAKE_TAG]: id,
  'zonewright:recipe': recipe.name,
  'zonewright:recipe-digest': recipe.digest,
  'zonewright:source-image': sourceImageId,
  'zonewright:architecture': recipe.architecture,
  [AGENTS_TAG]: agentsIn(recipe).join(' '),
  ...(recipe.release === undefined ? {} : { [RELEASE_TAG]: recipe.release }),
  ...versionTags(recipe),
  ...(securityUpdates === undefined ? {} : { [SECURITY_UPDATES_TAG]: String(securityUpdates) }),
  ...(recipe.encryptsSecrets && { [ENCRYPTION_TAG]: 'true' }),
  ...(recipe.supportsHardening && { [HARDENING_TAG]: 'true' }),
});

const agentsIn = ({ lacks = [], supportsAwsRoles }: BakeInputs['recipe']): readonly string[] => {
  const without = [
    ...lacks.flatMap((extra) => AGENTS_FOR[extra]),
    ...(supportsAwsRoles ? [] : [AWS_ROLES_AGENT]),
  ];
  return Object.keys(AGENTS).filter((agent) => !without.includes(agent));
};

/** The agents that each optional feature adds. */
const AGENTS_FOR: Readonly<Record<ImageFeature, readonly string[]>> = {
  monitoring: Object.keys({ ...MONITORING_AGENTS, ...LOG_AGENTS }),
  signIn: ['sign-in'],
};

interface MachineParts {
  readonly imageId: string | OutputReference<string>;
  readonly userData: string;
  readonly root?: { readonly encrypted: boolean; readonly volume?: Volume };
}

/**
 * Returns a function that plans the builder or the boot test instance. Both share a network and role, and power off
 * when done.
 */
export const machinePlanner =
  (name: string, instanceType: string, existing?: BakeNetwork) =>
  (step: StepName<'instance'>, summary: string, parts: MachineParts): PlannedStep => ({
    step,
    kind: 'instance',
    name: `${name}-${step}`,
    after: [ROUTE, SECURITY_GROUP_RULES_STEP],
    plan: {
      ...parts,
      instanceType,
      subnetId: output(SUBNET),
      ...((existing === undefined || existing.outbound.startsWith('igw-')) && { publicIp: true }),
      securityGroupIds: [output(SECURITY_GROUP_STEP)],
      profileName: output(PROFILE, 'profileName'),
      // Stop rather than terminate on power-off, because the image is created from the builder's root volume.
      shutdownBehavior: 'stop',
    },
    summary,
  });

/** The address range of a bake's temporary VPC. */
const VPC_CIDR = '10.255.0.0/26';

const VPC: StepName<'vpc'> = 'network/vpc';
const GATEWAY: StepName<'internet-gateway'> = 'network/internet-gateway';
const SUBNET: StepName<'subnet'> = 'network/subnet';
const ROUTE_TABLE: StepName<'route-table'> = 'network/route-table';
const ROUTE: StepName<'route'> = 'network/route';
export const SECURITY_GROUP_STEP: StepName<'security-group'> = 'network/security-group';
export const SECURITY_GROUP_RULES_STEP: StepName<'security-group-rules'> = 'network/security-group-rules';
const ROLE: StepName<'role'> = 'access/role';
const PROFILE: StepName<'instance-profile'> = 'access/profile';

export interface BakeInfrastructure {
  readonly region: string;
  readonly bucket: string;
  readonly availabilityZone: string;
  /** Default: a temporary VPC. */
  readonly network?: BakeNetwork | undefined;
  /** The S3 keys that the builder and boot test instances are allowed to read and to write. */
  readonly access: { readonly read: readonly string[]; readonly write: readonly string[] };
}

export const bakeInfrastructureSteps = (where: BakeInfrastructure, name: string): readonly PlannedStep[] => [
  ...network(where, name),
  ...access(where, name),
];

const temporaryVpc = (name: string): PlannedStep[] => [
  { step: VPC, kind: 'vpc', name, plan: { cidr: VPC_CIDR }, summary: `creating VPC ${VPC_CIDR}` },
  {
    step: GATEWAY,
    kind: 'internet-gateway',
    name,
    plan: { vpcId: output(VPC) },
    summary: 'creating internet gateway',
  },
];

function network({ availabilityZone, network: existing }: BakeInfrastructure, name: string): PlannedStep[] {
  const vpcId = existing?.vpc ?? output(VPC);
  const cidr = existing?.cidr ?? VPC_CIDR;
  return [
    ...(existing ? [] : temporaryVpc(name)),
    {
      step: SUBNET,
      kind: 'subnet',
      name,
      plan: { vpcId, cidr, availabilityZone },
      summary: `creating subnet ${cidr}`,
    },
    {
      step: ROUTE_TABLE,
      kind: 'route-table',
      name,
      plan: { vpcId, subnetIds: [output(SUBNET)] },
      summary: 'creating route table',
    },
    {
      step: ROUTE,
      kind: 'route',
      name,
      plan: {
        routeTableId: output(ROUTE_TABLE),
        destination: '0.0.0.0/0',
        target: existing ? routeTargetOf(existing.outbound) : { internetGatewayId: output(GATEWAY) },
      },
      summary: 'routing to the internet',
    },
    {
      step: SECURITY_GROUP_STEP,
      kind: 'security-group',
      name,
      plan: { vpcId, groupName: name, description: 'Builders: nothing in, everything out' },
      summary: 'creating security group',
    },
    {
      step: SECURITY_GROUP_RULES_STEP,
      kind: 'security-group-rules',
      name,
      plan: {
        groupId: output(SECURITY_GROUP_STEP),
        ingress: [],
        egress: [{ protocol: '-1', peer: { cidr: '0.0.0.0/0' }, description: 'packages and the zone store' }],
      },
      summary: 'allowing outbound traffic',
    },
  ];
}

function access(
  { region, bucket, access: { read, write } }: BakeInfrastructure,
  name: string,
): PlannedStep[] {
  const objects = (keys: readonly string[]) =>
    keys.map((key) => `arn:${partitionOf(region)}:s3:::${bucket}/${key}`);
  return [
    {
      step: ROLE,
      kind: 'role',
      name,
      plan: {
        roleName: name,
        statements: [
          { Effect: 'Allow', Action: ['s3:GetObject'], Resource: objects(read) },
          { Effect: 'Allow', Action: ['s3:PutObject'], Resource: objects(write) },
          storeKmsPolicyStatement({ region, bucket }),
        ],
      },
      summary: `creating role ${name}`,
    },
    {
      step: PROFILE,
      kind: 'instance-profile',
      name,
      plan: { profileName: name, roleName: output(ROLE, 'roleName') },
      summary: `creating instance profile ${name}`,
    },
  ];
}

/** Changes a bake to use an existing instance profile. Its rights stay the same, and only its own machines have them. */
export function withSharedProfile(plan: BakePlan, profileName: string): BakePlan {
  const changed = (step: PlannedStep): PlannedStep[] => {
    if (step.kind === 'instance-profile') return [];
    if (step.kind === 'instance') return [{ ...step, plan: { ...step.plan, profileName } }];
    if (step.kind !== 'role') return [step];
    return [
      {
        step: BUILDER_POLICY_STEP,
        kind: 'builder-policy',
        name: step.name,
        plan: { vpcId: output(VPC), statements: step.plan.statements },
        summary: `adding a policy to role ${profileName}`,
      },
    ];
  };
  return {
    ...plan,
    surroundings: plan.surroundings.flatMap(changed),
    builder: plan.builder.flatMap(changed),
    tester: plan.tester.flatMap(changed),
  };
}
