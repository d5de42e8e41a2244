/**
 * Standalone EBS volumes. They take time to create and attach, stay in one availability zone, and cannot be deleted in use.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateVolume.html
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_AttachVolume.html
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-volume-lifecycle.html
 */
import {
  AwsError,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';
import { requireInstance } from './describe-instances.ts';

/** Volume id → time (epoch milliseconds) at which its creation or attachment completes. */
type Busy = Map<string, number>;
type Handler = (
  world: SimulatedAccount,
  busy: Busy,
  call: AwsCall,
  next: NextHandler,
) => Promise<AwsResponse>;

const HANDLERS: Readonly<Record<string, Handler>> = {
  CreateVolume: async (world, busy, call, next) => {
    const name = call.params.get('AvailabilityZone') ?? '';
    const zones = xmlItems(await world.read('DescribeAvailabilityZones'), 'availabilityZoneInfo');
    if (!zones.some((zone) => zone['zoneName'] === name))
      throw new AwsError('InvalidZone.NotFound', `The zone '${name}' does not exist.`);
    const answer = await next(call);
    const created = answer.document!.fields;
    busy.set(xmlText(created, 'volumeId') ?? '', Date.now() + world.delays.volumeMs);
    created['status'] = 'creating';
    return answer;
  },

  AttachVolume: async (world, busy, call, next) => {
    const id = call.params.get('VolumeId') ?? '';
    const instanceId = call.params.get('InstanceId') ?? '';
    const record = requireInstance(world, instanceId);
    const found = await world.read('DescribeVolumes', { 'VolumeId.1': id });
    const volume = xmlItems(found, 'volumeSet')[0]!;
    await checkAttachable(world, volume, instanceId);
    const answer = await next(call);
    busy.set(id, Date.now() + world.delays.volumeMs);
    const attach = async () => {
      await world.instances.settled(instanceId);
      if (record.state !== 'running' && record.state !== 'stopped') return;
      const attachedAs = call.params.get('Device') ?? undefined;
      await world.machines.volumes.attach(instanceId, { id, gib: Number(volume['size']), attachedAs });
    };
    const fail = (error: unknown) => console.error(`Cannot attach ${id} to ${instanceId}`, error);
    setTimeout(() => void attach().catch(fail), world.delays.volumeMs).unref();
    return answer;
  },

  DetachVolume: async (world, _busy, call, next) => {
    const answer = await next(call);
    await world.machines.volumes.detach(call.params.get('VolumeId') ?? '');
    return answer;
  },

  DeleteVolume: async (world, _busy, call, next) => {
    const answer = await next(call);
    await world.machines.volumes.remove(call.params.get('VolumeId') ?? '');
    return answer;
  },

  DescribeVolumes: async (world, busy, call, next) => {
    const answer = await next(call);
    for (const volume of xmlItems(answer.document!.fields, 'volumeSet'))
      correctDescription(world, busy, volume);
    return answer;
  },
};

export function ebsVolumeEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  const busy: Busy = new Map();
  return {
    name: 'volumes',
    actions: Object.keys(HANDLERS).map((action) => `ec2:${action}`),
    apply: async (call, next) => HANDLERS[call.action]!(world, busy, call, next),
  };
}

async function checkAttachable(
  world: SimulatedAccount,
  volume: XmlObject,
  instanceId: string,
): Promise<void> {
  const id = xmlText(volume, 'volumeId');
  const state = world.instances.get(instanceId)?.state;
  if (state !== 'running' && state !== 'stopped')
    throw new AwsError('IncorrectState', `Instance '${instanceId}' is not 'running'.`);
  if (volume['status'] === 'in-use')
    throw new AwsError('VolumeInUse', `${id} is already attached to an instance`);
  if (volume['status'] !== 'available')
    throw new AwsError('IncorrectState', `Volume '${id}' is not 'available'.`);
  const found = await world.read('DescribeInstances', { 'InstanceId.1': instanceId });
  const [instance] = xmlItems(xmlItems(found, 'reservationSet')[0], 'instancesSet');
  if (xmlText(instance, 'placement', 'availabilityZone') === volume['availabilityZone']) return;
  throw new AwsError(
    'InvalidVolume.ZoneMismatch',
    `The volume '${id}' is not in the same availability zone as instance '${instanceId}'`,
  );
}

function correctDescription(world: SimulatedAccount, busy: Busy, volume: XmlObject): void {
  const isBusy = Date.now() < (busy.get(xmlText(volume, 'volumeId') ?? '') ?? 0);
  if (isBusy && volume['status'] === 'available') volume['status'] = 'creating';
  for (const attachment of xmlItems(volume, 'attachmentSet')) {
    const root = world.instances.get(xmlText(attachment, 'instanceId') ?? '')?.rootDeviceName;
    attachment['deleteOnTermination'] = String(attachment['device'] === root);
    if (isBusy) attachment['status'] = 'attaching';
  }
}
