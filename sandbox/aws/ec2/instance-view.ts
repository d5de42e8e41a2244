/** Merges the proxy's lifecycle state into the emulator's description of an instance. */
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild, type XmlObject } from '../proxy/xml.ts';
import { INSTANCE_STATE_CODES, type InstanceRecord } from './instance-record.ts';

/** Fields that EC2 omits for a terminated instance. */
const OMITTED_WHEN_TERMINATED = [
  'subnetId',
  'vpcId',
  'privateIpAddress',
  'networkInterfaceSet',
  'iamInstanceProfile',
  'groupSet',
  'ipAddress',
];

export function instanceStateXml(record: Pick<InstanceRecord, 'state'>): XmlObject {
  return { code: INSTANCE_STATE_CODES[record.state], name: record.state };
}

/** Overwrites the emulator's description of an instance, in place, with the state that the proxy tracks. */
export function overlayTrackedInstanceState(world: SimulatedAccount, instance: XmlObject): void {
  const record = world.instances.get(String(instance['instanceId']));
  if (record === undefined) return;
  instance['imageId'] = record.imageId;
  instance['instanceState'] = instanceStateXml(record);
  instance['rootDeviceName'] = record.rootDeviceName;
  instance['clientToken'] = record.clientToken ?? '';
  instance['placement'] = { ...xmlChild(instance, 'placement'), tenancy: record.tenancy };
  delete instance['instanceLifecycle'];
  if (record.isSpot) {
    instance['instanceLifecycle'] = 'spot';
    instance['spotInstanceRequestId'] = `sir-${record.id.slice(-8)}`;
  }
  instance['reason'] = '';
  delete instance['stateReason'];
  if (record.reason !== undefined) {
    const { code, message } = record.reason;
    instance['reason'] = code.endsWith('UserInitiatedShutdown')
      ? `User initiated (${record.reasonTime})`
      : '';
    instance['stateReason'] = { code, message };
  }
  for (const nic of xmlItems(instance, 'networkInterfaceSet')) {
    const own = record.ownInterfaceIds.includes(String(nic['networkInterfaceId']));
    nic['attachment'] = { ...xmlChild(nic, 'attachment'), deleteOnTermination: String(own) };
  }
  if (record.publicIp !== undefined && instance['ipAddress'] === undefined)
    instance['ipAddress'] = record.publicIp;
  // The emulator reports the security groups from launch. The current ones are those of the primary interface.
  const primary = xmlItems(instance, 'networkInterfaceSet').find(
    (nic) => nic['networkInterfaceId'] === record.interfaceId,
  );
  instance['groupSet'] = { item: xmlItems(primary, 'groupSet') };
  if (record.state !== 'terminated') return;
  for (const name of OMITTED_WHEN_TERMINATED) delete instance[name];
  instance['blockDeviceMapping'] = '';
  instance['privateDnsName'] = '';
  instance['dnsName'] = '';
}

/** Whether DescribeInstances still lists the instance. Terminated instances disappear after a delay. */
export function isInstanceListed(world: SimulatedAccount, record: InstanceRecord): boolean {
  return record.terminatedAt === undefined || Date.now() - record.terminatedAt < world.delays.terminatedMs;
}
