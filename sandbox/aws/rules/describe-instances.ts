/**
 * Reports and filters instances by the proxy's state, image and launch data instead of the emulator's.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html
 */
import { INSTANCE_STATE_CODES, type InstanceRecord } from '../ec2/instance-record.ts';
import { overlayTrackedInstanceState, instanceStateXml, isInstanceListed } from '../ec2/instance-view.ts';
import {
  AwsError,
  parseDescribeFilters,
  parseListParameter,
  matchesPattern,
  setDescribeFilters,
  type AwsCall,
  type DescribeFilter,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems } from '../proxy/xml.ts';

/** Filters that the proxy evaluates itself, because the emulator's values are wrong. */
const OWN_FILTERS: Readonly<Record<string, (record: InstanceRecord) => string>> = {
  'instance-state-name': (record) => record.state,
  'instance-state-code': (record) => INSTANCE_STATE_CODES[record.state],
  'image-id': (record) => record.imageId,
  'client-token': (record) => record.clientToken ?? '',
  'root-device-name': (record) => record.rootDeviceName,
  'state-reason-code': (record) => record.reason?.code ?? '',
};

/** Filters on attributes that a terminated instance no longer has. */
const LIVE_ONLY_FILTERS = /^(vpc-id|subnet-id|private-ip-address|network-interface|instance\.group)/;

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/monitoring-system-instance-status-check.html */
const UNREACHABLE = { status: 'impaired', details: { item: [{ name: 'reachability', status: 'failed' }] } };

/** https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_InstanceStatusEvent.html */
const RETIREMENT = { code: 'instance-stop', description: 'The instance is running on degraded hardware' };

export function describeInstancesEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'describe-instances',
    actions: ['ec2:DescribeInstances', 'ec2:DescribeInstanceStatus'],
    async apply(call, next) {
      for (const id of parseListParameter(call.params, 'InstanceId')) requireInstance(world, id);
      const { own, living } = takeFilters(call);
      const all = call.params.get('IncludeAllInstances') === 'true';
      if (call.action === 'DescribeInstanceStatus') call.params.set('IncludeAllInstances', 'true');
      const answer = await next(call);
      const fields = answer.document?.fields ?? {};
      const wanted = (id: unknown): boolean => {
        const record = world.instances.get(String(id));
        if (record === undefined || !isInstanceListed(world, record)) return false;
        return (
          own.every((filter) => matchesOwnFilter(filter, record)) &&
          !(living && record.state === 'terminated')
        );
      };
      if (call.action === 'DescribeInstanceStatus') {
        const statuses = xmlItems(fields, 'instanceStatusSet').filter((each) => wanted(each['instanceId']));
        for (const status of statuses) {
          const record = world.instances.get(String(status['instanceId']))!;
          status['instanceState'] = instanceStateXml(record);
          if (record.retiresAt !== undefined)
            status['eventsSet'] = {
              item: [{ ...RETIREMENT, notBefore: new Date(record.retiresAt).toISOString() }],
            };
          if (record.isCutOff && record.state === 'running') status['instanceStatus'] = UNREACHABLE;
          if (record.isDiskStalled && record.state === 'running') status['attachedEbsStatus'] = UNREACHABLE;
        }
        const shown = statuses.filter(
          (each) => all || world.instances.get(String(each['instanceId']))?.state === 'running',
        );
        fields['instanceStatusSet'] = { item: shown };
        return answer;
      }
      const reservations = xmlItems(fields, 'reservationSet');
      for (const reservation of reservations) {
        const instances = xmlItems(reservation, 'instancesSet').filter((each) => wanted(each['instanceId']));
        for (const instance of instances) overlayTrackedInstanceState(world, instance);
        reservation['instancesSet'] = { item: instances };
      }
      const shown = reservations.filter((each) => xmlItems(each, 'instancesSet').length > 0);
      fields['reservationSet'] = { item: shown };
      return answer;
    },
  };
}

/** Looks up an instance. @throws {AwsError} if it does not exist or is no longer listed */
export function requireInstance(world: SimulatedAccount, id: string): InstanceRecord {
  const record = world.instances.get(id);
  if (record !== undefined && isInstanceListed(world, record)) return record;
  throw new AwsError('InvalidInstanceID.NotFound', `The instance ID '${id}' does not exist`);
}

function takeFilters(call: AwsCall): { own: DescribeFilter[]; living: boolean } {
  const filters = parseDescribeFilters(call.params);
  const own = filters.filter(({ name }) => name in OWN_FILTERS);
  if (own.length > 0)
    setDescribeFilters(
      call.params,
      filters.filter(({ name }) => !(name in OWN_FILTERS)),
    );
  return { own, living: filters.some(({ name }) => LIVE_ONLY_FILTERS.test(name)) };
}

function matchesOwnFilter(filter: DescribeFilter, record: InstanceRecord): boolean {
  const value = OWN_FILTERS[filter.name]!(record);
  return filter.values.some((pattern) => matchesPattern(pattern, value));
}
