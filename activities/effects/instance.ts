import {
  paginateDescribeInstances,
  ModifyInstanceAttributeCommand,
  RunInstancesCommand,
  TerminateInstancesCommand,
  type DescribeInstancesCommandInput,
  type Filter,
  type Instance,
} from '@aws-sdk/client-ec2';
import { ZonewrightError } from '../../domain/errors.ts';
import { withRemedy } from '../../domain/reasons/remedies.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { everything } from '../../domain/pages.ts';
import { isTooEarly, orAbsent, unlessGone } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import { attachVolume, volumesOf } from '../cloud/volumes.ts';
import { textOf } from '../cloud/stored-plan.ts';
import { given, tagAtCreation } from '../cloud/tags.ts';
import { byTags } from '../frame/by-tags.ts';
import { withinAttempt } from '../frame/eager.ts';
import type { Effect, EffectContext } from '../frame/effect-types.ts';

type Plan = PlanOf<'instance'>;

/** Terminated ones are listed for an hour more. */
const THERE: Filter = {
  Name: 'instance-state-name',
  Values: ['pending', 'running', 'stopping', 'stopped', 'shutting-down'],
};

export function instanceEffect({ ec2, s3 }: Pick<Clients, 'ec2' | 's3'>): Effect<Plan, RefOf<'instance'>> {
  const list = async (request: DescribeInstancesCommandInput, signal: AbortSignal) => {
    const pages = paginateDescribeInstances({ client: ec2 }, request, { abortSignal: signal });
    const reservations = await orAbsent(everything(pages, (page) => page.Reservations));
    return (reservations ?? []).flatMap(({ Instances = [] }) => Instances);
  };
  return {
    ...byTags({
      list: (filters, signal) => list({ Filters: [...filters, THERE] }, signal),
      refOf,
      // One on its way out loses its profile, groups and interface one after another.
      compare: (instance, plan: Plan) => (isLeaving(instance) ? {} : comparedTo(plan, instance)),
      lacks: ({ SourceDestCheck }, plan) =>
        SourceDestCheck && !plan.sourceDestCheck ? ["the leave to forward its pods' packets"] : [],
      isLeaving,
    }),

    async create(plan, context) {
      const userData = await textOf(s3, plan.userData, context.signal);
      const BlockDeviceMappings = await volumesOf(ec2, plan, context.signal);
      const request = { ...runRequest(plan, userData, context), BlockDeviceMappings };
      const run = () => ec2.send(new RunInstancesCommand(request), { abortSignal: context.signal });
      const { Instances = [] } = await withinAttempt(run, UNTIL_SEEN);
      return refOf(given(Instances[0], 'Instances'));
    },

    /** RunInstances attaches no volume that is there, and cannot clear the check. */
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
      await unlessGone(ec2.send(command, { abortSignal: signal }));
    },

    async pending(ref, plan, { signal }) {
      const [instance] = await list({ InstanceIds: [ref.id] }, signal);
      const state = instance?.State?.Name ?? 'not seen yet';
      if (state === 'running' || (instance && hasRun(plan, instance))) return undefined;
      if (state === 'pending' || instance === undefined) return `instance "${ref.id}" is ${state}`;
      const { Code = 'no code', Message = 'no reason given' } = instance.StateReason ?? {};
      const said = `Cannot use instance "${ref.id}": it is ${state}: ${Code}: ${Message}`;
      const details = { id: ref.id, state, code: Code };
      throw new ZonewrightError('MachineFailed', withRemedy(said, Code), { details });
    },
  };
}

/** So long EC2 usually takes to see a new instance profile. */
const UNSEEN_MS = 20_000;

/** A launch that came too early has made nothing, so only it is sent again: another attempt would first look for what it made. */
const UNTIL_SEEN = { isWaitedFor: isTooEarly, pauseMs: 2_000, attemptMs: UNSEEN_MS, youngMs: UNSEEN_MS };

const isLeaving = ({ State }: Instance): boolean => State?.Name === 'shutting-down';

/** A builder may have done its work and powered itself off before anybody looked. */
const hasRun = (plan: Plan, instance: Instance): boolean =>
  plan.shutdownBehavior === 'stop' &&
  ['stopping', 'stopped'].includes(instance.State?.Name ?? '') &&
  instance.StateReason?.Code === 'Client.InstanceInitiatedShutdown';

const runRequest = (plan: Plan, userData: string, { tags, token }: EffectContext) => ({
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
  TagSpecifications: tagAtCreation(
    tags,
    'instance',
    'volume',
    ...(plan.networkInterfaceId === undefined ? (['network-interface'] as const) : []),
  ),
});

/** One that is there has its subnet, address and groups, and stays when the machine goes. */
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
    type: [instance.InstanceType, plan.instanceType],
    tenancy: [plan.tenancy && instance.Placement?.Tenancy, plan.tenancy],
    subnet: [instance.SubnetId, plan.subnetId],
    address: [plan.privateIp && instance.PrivateIpAddress, plan.privateIp],
    'security groups': [
      (instance.NetworkInterfaces?.[0]?.Groups ?? instance.SecurityGroups ?? [])
        .map(({ GroupId = '' }) => GroupId)
        .toSorted(),
      plan.securityGroupIds.toSorted(),
    ],
    profile: [instance.IamInstanceProfile?.Arn?.split('/').at(-1), plan.profileName],
  }) as const;

/** One on its way out may have given up address and interface. */
const refOf = (instance: Instance): RefOf<'instance'> => ({
  id: given(instance.InstanceId, 'InstanceId'),
  privateIp: instance.PrivateIpAddress ?? '',
  networkInterfaceId: instance.NetworkInterfaces?.[0]?.NetworkInterfaceId ?? '',
  availabilityZone: instance.Placement?.AvailabilityZone ?? '',
});
