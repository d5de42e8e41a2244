import {
  CreateVolumeCommand,
  DeleteVolumeCommand,
  DescribeInstancesCommand,
  ModifyInstanceAttributeCommand,
  paginateDescribeInstances,
  paginateDescribeVolumes,
  RunInstancesCommand,
  StartInstancesCommand,
  StopInstancesCommand,
  TerminateInstancesCommand,
  type DescribeInstancesCommandInput,
  type DescribeVolumesCommandInput,
  type EC2Client,
  type Filter,
  type Instance,
  type Volume,
  type RunInstancesRequest,
} from '@aws-sdk/client-ec2';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import { withRemedy } from '../../domain/failures/remedies.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  cloudErrorCode,
  isDependencyNotReady,
  undefinedIfNotFound,
  ignoreNotFound,
} from '../cloud/aws/errors.ts';
import { readTextReferencedByPlan } from '../cloud/store/plans.ts';
import { requireAwsResponseField, tagSpecificationsFor } from '../cloud/aws/tags.ts';
import { attachVolume, ebsSettingsOf, blockDeviceMappingsForLaunch } from '../cloud/aws/volumes.ts';
import { tagLookupMethods } from '../runtime/by-tags.ts';
import { retryWithinAttempt } from '../runtime/polling.ts';
import type { ResourceHandler, HandlerContext } from '../runtime/handler-types.ts';
import { instanceTypesOf } from '../../domain/resources/instance-pool-settings.ts';
import { launchFirstAvailable } from './launch-choices.ts';
import { securityGroupIdsOf } from './named-security-groups.ts';

type Plan = PlanOf<'instance'>;

/** Excludes terminated instances, which EC2 keeps listing for an hour. */
const NOT_TERMINATED: Filter = {
  Name: 'instance-state-name',
  Values: ['pending', 'running', 'stopping', 'stopped', 'shutting-down'],
};

export function instanceHandler({
  ec2,
  s3,
}: Pick<WorkerAwsClients, 'ec2' | 's3'>): ResourceHandler<Plan, RefOf<'instance'>> {
  const list = async (request: DescribeInstancesCommandInput, signal: AbortSignal) => {
    const pages = paginateDescribeInstances({ client: ec2 }, request, { abortSignal: signal });
    const reservations = await undefinedIfNotFound(collectPages(pages, (page) => page.Reservations));
    return (reservations ?? []).flatMap(({ Instances = [] }) => Instances);
  };
  return {
    ...tagLookupMethods({
      list: (filters, signal) => list({ Filters: [...filters, NOT_TERMINATED] }, signal),
      refOf,
      // A terminating instance gradually loses its profile, security groups and interface, so it is not compared.
      compare: (instance, plan: Plan) => (isTerminating(instance) ? {} : comparedTo(plan, instance)),
      lacks: ({ SourceDestCheck }, plan) =>
        SourceDestCheck && !plan.sourceDestCheck
          ? ['permission to forward pod traffic (source/destination check is on)']
          : [],
      isLeaving: isTerminating,
    }),

    async create(plan, context) {
      const userData = await readTextReferencedByPlan(s3, plan.userData, context.signal);
      const BlockDeviceMappings = await blockDeviceMappingsForLaunch(ec2, plan, context.signal);
      const securityGroupIds = await securityGroupIdsOf(ec2, plan, context.signal);
      const request = {
        ...runRequest({ ...plan, securityGroupIds }, userData, context),
        BlockDeviceMappings,
      };
      const launch = (one: RunInstancesRequest) =>
        ec2.send(new RunInstancesCommand(one), { abortSignal: context.signal });
      const run = () => launchFirstAvailable(request, plan, launch);
      const { Instances = [] } = await retryWithinAttempt(run, LAUNCH_RETRIES).catch((error: unknown) => {
        throw cloudErrorCode(error) === 'IdempotentInstanceTerminated' ? lostAtLaunch(error) : error;
      });
      const instance = requireAwsResponseField(Instances[0], 'Instances');
      if (GONE.has(instance.State?.Name ?? '')) throw lostAtLaunch();
      return refOf(instance);
    },

    /** Attaches the data volume and disables the source/destination check, because RunInstances can do neither. */
    async complete(ref, plan, { signal }) {
      const { volumeId } = plan;
      if (volumeId !== undefined) await attachVolume(ec2, { volumeId, instanceId: ref.id }, signal);
      if (plan.sourceDestCheck) return ref;
      const command = new ModifyInstanceAttributeCommand({
        InstanceId: ref.id,
        SourceDestCheck: { Value: false },
      });
      await ec2.send(command, { abortSignal: signal });
      return ref;
    },

    async remove(ref, _plan, { signal }) {
      const command = new TerminateInstancesCommand({ InstanceIds: [ref.id] });
      await ignoreNotFound(ec2.send(command, { abortSignal: signal }));
    },

    async pending(ref, plan, { signal }) {
      const [instance] = await list({ InstanceIds: [ref.id] }, signal);
      const state = instance?.State?.Name ?? 'not visible yet';
      if (state === 'running' || (instance && hasRun(plan, instance))) return undefined;
      if (state === 'pending' || instance === undefined) return `instance "${ref.id}" is ${state}`;
      const { Code = 'no code', Message = 'no reason given' } = instance.StateReason ?? {};
      const message = `Cannot use instance "${ref.id}": it is ${state}: ${Code}: ${Message}`;
      const details = { id: ref.id, state, code: Code };
      throw new ZonewrightError('MachineFailed', withRemedy(message, Code), { details });
    },
  };
}

/** How long it usually takes for a new instance profile to become visible to EC2. */
const PROFILE_PROPAGATION_MS = 20_000;

/**
 * Retry settings for a launch that EC2 rejects because a new instance profile is not visible yet. Such a launch created
 * nothing, so it is retried within the activity attempt; a new attempt would first have to search for the instance.
 */
const LAUNCH_RETRIES = {
  isWaitedFor: isDependencyNotReady,
  pauseMs: 2_000,
  attemptMs: PROFILE_PROPAGATION_MS,
  youngMs: PROFILE_PROPAGATION_MS,
};

/** A client token never launches a second instance. After this type of error, a retry of the step has a new token. */
const lostAtLaunch = (cause?: unknown): ZonewrightError =>
  new ZonewrightError('MachineFailed', 'Cannot create instance: it was terminated during its launch', {
    cause,
  });

const isTerminating = ({ State }: Instance): boolean => State?.Name === 'shutting-down';

/** True if the instance has powered itself off as planned. An image builder can finish before the first poll. */
const hasRun = (plan: Plan, instance: Instance): boolean =>
  plan.shutdownBehavior === 'stop' &&
  ['stopping', 'stopped'].includes(instance.State?.Name ?? '') &&
  instance.StateReason?.Code === 'Client.InstanceInitiatedShutdown';

const runRequest = (plan: Plan, userData: string, { tags, token }: HandlerContext) => ({
  ImageId: plan.imageId,
  InstanceType: plan.instanceType as never,
  ...(plan.tenancy && { Placement: { Tenancy: plan.tenancy } }),
  MinCount: 1,
  MaxCount: 1,
  ClientToken: token,
  UserData: Buffer.from(userData).toString('base64'),
  IamInstanceProfile: { Name: plan.profileName },
  InstanceInitiatedShutdownBehavior: plan.shutdownBehavior,
  MetadataOptions: {
    HttpEndpoint: 'enabled' as const,
    HttpTokens: 'required' as const,
    HttpPutResponseHopLimit: plan.metadataHopLimit,
  },
  NetworkInterfaces: [interfaceOf(plan)],
  TagSpecifications: tagSpecificationsFor(
    tags,
    'instance',
    'volume',
    ...(plan.networkInterfaceId === undefined ? (['network-interface'] as const) : []),
  ),
});

/** Builds the launch request's network interface. An existing one keeps its own subnet, address and groups. */
const interfaceOf = ({ networkInterfaceId, ...plan }: Plan) =>
  networkInterfaceId === undefined
    ? {
        DeviceIndex: 0,
        SubnetId: plan.subnetId,
        Groups: plan.securityGroupIds,
        AssociatePublicIpAddress: plan.publicIp,
        DeleteOnTermination: true,
        ...(plan.privateIp === undefined ? {} : { PrivateIpAddress: plan.privateIp }),
      }
    : { DeviceIndex: 0, NetworkInterfaceId: networkInterfaceId };

const comparedTo = (plan: Plan, instance: Instance) =>
  ({
    image: [instance.ImageId, plan.imageId],
    type: [
      instance.InstanceType,
      instanceTypesOf(plan).find((type) => type === instance.InstanceType) ?? plan.instanceType,
    ],
    tenancy: [plan.tenancy && instance.Placement?.Tenancy, plan.tenancy],
    subnet: [instance.SubnetId, plan.subnetId],
    address: [plan.privateIp && instance.PrivateIpAddress, plan.privateIp],
    'security groups': [
      (instance.NetworkInterfaces?.[0]?.Groups ?? instance.SecurityGroups ?? [])
        .map(({ GroupId = '', GroupName = '' }) =>
          plan.securityGroupNames?.includes(GroupName) ? GroupName : GroupId,
        )
        .toSorted(),
      [...plan.securityGroupIds, ...(plan.securityGroupNames ?? [])].toSorted(),
    ],
    profile: [instance.IamInstanceProfile?.Arn?.split('/').at(-1), plan.profileName],
  }) as const;

/** Builds the reference to an instance. Fields can be empty, because a terminating instance loses its interface. */
const refOf = (instance: Instance): RefOf<'instance'> => ({
  id: requireAwsResponseField(instance.InstanceId, 'InstanceId'),
  privateIp: instance.PrivateIpAddress ?? '',
  networkInterfaceId: instance.NetworkInterfaces?.[0]?.NetworkInterfaceId ?? '',
  availabilityZone: instance.Placement?.AvailabilityZone ?? '',
});

const STOPPED_STATES = new Set(['stopping', 'stopped']);
const GONE = new Set(['shutting-down', 'terminated']);

/** Handler that stops the instance named in the plan. It writes no owner tags. The undo starts the instance. */
export const instanceStopHandler = ({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<PlanOf<'instance-halt'>, RefOf<'instance-halt'>> => ({
  async describe({ instanceId }, { signal }) {
    const state = await stateOf(ec2, instanceId, signal);
    return STOPPED_STATES.has(state)
      ? [{ ref: { id: instanceId }, owned: true, attempt: 0, mismatch: [] }]
      : [];
  },

  async create({ instanceId }, { signal }) {
    const state = await stateOf(ec2, instanceId, signal);
    if (GONE.has(state))
      throw new ZonewrightError('MachineFailed', `Cannot stop instance "${instanceId}": it is ${state}`);
    await ec2.send(new StopInstancesCommand({ InstanceIds: [instanceId] }), { abortSignal: signal });
    return { id: instanceId };
  },

  /** Undoes the stop by starting the instance. Waits while it is still stopping; does nothing if it is terminated. */
  async remove({ id }, _plan, { signal }) {
    if (!STOPPED_STATES.has(await stateOf(ec2, id, signal))) return;
    try {
      await ignoreNotFound(
        ec2.send(new StartInstancesCommand({ InstanceIds: [id] }), { abortSignal: signal }),
      );
    } catch (error) {
      if (cloudErrorCode(error) !== 'IncorrectInstanceState') throw error;
      throw new NotYet(`waiting until instance "${id}" can be started`, 2_000);
    }
  },

  leftovers: 'with its parent',

  async pending({ id }, _plan, { signal }) {
    const state = await stateOf(ec2, id, signal);
    return state === 'stopped' || GONE.has(state) ? undefined : `instance "${id}" is ${state}`;
  },
});

async function stateOf(ec2: EC2Client, instanceId: string, signal: AbortSignal): Promise<string> {
  const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
  const answer = await undefinedIfNotFound(ec2.send(command, { abortSignal: signal }));
  return answer?.Reservations?.[0]?.Instances?.[0]?.State?.Name ?? 'terminated';
}

type DataVolumePlan = PlanOf<'data-volume'>;

export function dataVolumeHandler({
  ec2,
}: Pick<WorkerAwsClients, 'ec2'>): ResourceHandler<DataVolumePlan, RefOf<'data-volume'>> {
  const list = async (request: DescribeVolumesCommandInput, signal: AbortSignal) => {
    const pages = paginateDescribeVolumes({ client: ec2 }, request, { abortSignal: signal });
    return (await undefinedIfNotFound(collectPages(pages, (page) => page.Volumes))) ?? [];
  };
  return {
    ...tagLookupMethods({
      // Skip volumes created by a launch: they have the instance's tags and are deleted with it.
      list: async (Filters, signal) =>
        (await list({ Filters }, signal)).filter(
          ({ Attachments = [] }) => !Attachments.some((one) => one.DeleteOnTermination === true),
        ),
      refOf: ({ VolumeId }) => ({ id: requireAwsResponseField(VolumeId, 'VolumeId') }),
      compare: ({ Size, AvailabilityZone, Encrypted }, { volume, ...plan }: DataVolumePlan) => ({
        size: [Size, volume.sizeGib ?? Size],
        'availability zone': [AvailabilityZone, plan.availabilityZone],
        encryption: [Encrypted, plan.encrypted],
      }),
      isLeaving: ({ State }) => State === 'deleting',
    }),

    async create({ availabilityZone, encrypted, volume }, { tags, token, signal }) {
      const command = new CreateVolumeCommand({
        AvailabilityZone: availabilityZone,
        ClientToken: token,
        Size: volume.sizeGib,
        ...ebsSettingsOf(encrypted, volume),
        TagSpecifications: tagSpecificationsFor(tags, 'volume'),
      });
      return {
        id: requireAwsResponseField((await ec2.send(command, { abortSignal: signal })).VolumeId, 'VolumeId'),
      };
    },

    /** Deletes the volume. EC2 refuses while it is attached, so its instance must be terminated first. */
    async remove({ id }, _plan, { signal }) {
      await ignoreNotFound(ec2.send(new DeleteVolumeCommand({ VolumeId: id }), { abortSignal: signal }));
    },

    async pending({ id }, _plan, { signal }) {
      const [volume] = await list({ VolumeIds: [id] }, signal);
      if (volume?.State === 'available' || volume?.State === 'in-use') return undefined;
      if (volume?.State === 'error') throw unusable(id, volume);
      return `volume "${id}" is ${volume?.State ?? 'not visible yet'}`;
    },
  };
}

/**
 * Builds the error for a volume in the `error` state, which it enters if its KMS key is disabled or inaccessible.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-describing-volumes.html
 */
const unusable = (id: string, { KmsKeyId: key = 'none' }: Volume): ZonewrightError =>
  new ZonewrightError('Broken', `Cannot use volume "${id}": EC2 could not create it with KMS key "${key}"`, {
    details: { id, key },
  });
