/**
 * Starts, stops, reboots and terminates instances. The call returns immediately, and the machine changes state afterwards.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-lifecycle.html
 */
import type { InstanceRecord, InstanceState } from '../ec2/instance-record.ts';
import { instanceStateXml } from '../ec2/instance-view.ts';
import {
  AwsError,
  ec2Response,
  parseListParameter,
  type AwsCall,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText } from '../proxy/xml.ts';
import { checkCapacity } from '../ec2/capacity.ts';
import { requireInstance } from './describe-instances.ts';

interface Transition {
  readonly from: readonly InstanceState[];
  /** States in which the call is a no-op. */
  readonly idle: readonly InstanceState[];
  readonly verb: string;
  readonly run: (world: SimulatedAccount, record: InstanceRecord, call: AwsCall) => Promise<void> | void;
}

const TRANSITIONS: Readonly<Record<string, Transition>> = {
  StartInstances: {
    from: ['stopped'],
    idle: ['pending', 'running'],
    verb: 'started',
    run: async (world, record) => {
      const { type = '', vCpus } = record;
      const found = await world.read('DescribeInstances', { 'InstanceId.1': record.id });
      const [instance] = xmlItems(xmlItems(found, 'reservationSet')[0], 'instancesSet');
      const zone = xmlText(instance, 'placement', 'availabilityZone') ?? '';
      checkCapacity(world.capacity, { type, zone, vCpus, isSpot: false });
      await world.emulator.ec2('StartInstances', { 'InstanceId.1': record.id });
      // The instance starts on other hardware.
      delete record.retiresAt;
      if (record.isCutOff && !record.isHollow) await world.network.setLink(record.interfaceId, true);
      record.isCutOff = false;
      world.instances.start(record);
    },
  },
  StopInstances: {
    from: ['pending', 'running'],
    idle: ['stopping', 'stopped'],
    verb: 'stopped',
    run: async (world, record, call) => {
      await world.emulator.ec2('StopInstances', { 'InstanceId.1': record.id });
      // `Force` alone still tries a graceful shutdown first.
      world.instances.stop(record, call.params.get('SkipOsShutdown') === 'true');
    },
  },
  RebootInstances: {
    from: ['pending', 'running'],
    idle: ['shutting-down', 'terminated'],
    verb: 'rebooted',
    run: (world, record) => world.instances.reboot(record),
  },
  TerminateInstances: {
    from: ['pending', 'running', 'stopping', 'stopped'],
    idle: ['shutting-down', 'terminated'],
    verb: 'terminated',
    run: (world, record) => world.instances.terminate(record),
  },
};

export function instanceStateEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'instance-states',
    actions: Object.keys(TRANSITIONS).map((action) => `ec2:${action}`),
    async apply(call) {
      const transition = TRANSITIONS[call.action]!;
      const records = parseListParameter(call.params, 'InstanceId').map((id) => requireInstance(world, id));
      if (records.length === 0)
        throw new AwsError('MissingParameter', 'The request must contain the parameter InstanceId');
      for (const record of records) await checkTransition(world, call, transition, record);
      const items = [];
      for (const record of records) {
        const previousState = instanceStateXml(record);
        if (transition.from.includes(record.state)) await transition.run(world, record, call);
        items.push({ instanceId: record.id, currentState: instanceStateXml(record), previousState });
      }
      return ec2Response(
        call,
        call.action === 'RebootInstances' ? { return: 'true' } : { instancesSet: { item: items } },
      );
    },
  };
}

async function checkTransition(
  world: SimulatedAccount,
  call: AwsCall,
  transition: Transition,
  record: InstanceRecord,
): Promise<void> {
  const { id, state } = record;
  if (call.action === 'StopInstances' && record.isSpot) {
    const message = `You can't stop the Spot Instance '${id}' because it is associated with a one-time Spot Instance request.`;
    throw new AwsError('UnsupportedOperation', message);
  }
  if (!transition.from.includes(state) && !transition.idle.includes(state)) {
    const message = `The instance '${id}' is not in a state from which it can be ${transition.verb}.`;
    throw new AwsError(
      call.action === 'RebootInstances' ? 'IncorrectState' : 'IncorrectInstanceState',
      message,
    );
  }
  if (call.action !== 'TerminateInstances' || !transition.from.includes(state)) return;
  const Attribute = 'disableApiTermination';
  const found = await world.emulator.ec2('DescribeInstanceAttribute', { InstanceId: id, Attribute });
  if (xmlText(found, Attribute, 'value') !== 'true') return;
  const message = `The instance '${id}' may not be terminated. Modify its 'disableApiTermination' instance attribute and try again.`;
  throw new AwsError('OperationNotPermitted', message);
}
