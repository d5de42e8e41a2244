/**
 * NAT gateways change state after a delay, require an internet gateway, and free their address and interface on deletion.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateNatGateway.html
 * https://docs.aws.amazon.com/vpc/latest/userguide/nat-gateway-troubleshooting.html
 */
import { pickAutoAssignedPrivateIp, claimPrivateAddress } from '../ec2/addresses.ts';
import type { NatRecord } from '../ec2/nat-gateways.ts';
import {
  AwsError,
  parseDescribeFilters,
  matchesPattern,
  setDescribeFilters,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';

/** AWS shows a deleted gateway for about an hour. */
const DELETED_SEEN_MS = 60 * 60_000;

export function natGatewayEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'nat-gateways',
    actions: [
      'ec2:CreateNatGateway',
      'ec2:DeleteNatGateway',
      'ec2:DescribeNatGateways',
      'ec2:DescribeRouteTables',
    ],
    async apply(call, next) {
      if (call.action === 'CreateNatGateway') return create(world, call, next);
      if (call.action === 'DeleteNatGateway') return remove(world, call);
      if (call.action === 'DescribeRouteTables') return withBlackholes(world, await next(call));
      const filters = parseDescribeFilters(call.params);
      const states = filters.filter(({ name }) => name === 'state').flatMap(({ values }) => values);
      // The emulator cannot filter by state or by tag, so the proxy does.
      const tagged = filters.filter(({ name }) => name.startsWith('tag:'));
      if (states.length + tagged.length > 0)
        setDescribeFilters(
          call.params,
          filters.filter((filter) => filter.name !== 'state' && !tagged.includes(filter)),
        );
      const answer = await next(call);
      const fields = answer.document?.fields ?? {};
      const listed = xmlItems(fields, 'natGatewaySet').filter((nat) => {
        const record = world.natGateways.get(String(nat['natGatewayId']));
        if (record === undefined || Date.now() - (record.deletedAt ?? Date.now()) > DELETED_SEEN_MS)
          return false;
        if (!tagged.every((filter) => matchesTagFilter(nat, filter))) return false;
        return states.length === 0 || states.some((state) => matchesPattern(state, record.state));
      });
      rejectMissingIds(call, listed);
      for (const nat of listed) correctDescription(world, nat);
      fields['natGatewaySet'] = { item: world.natGateways.correct(listed) as XmlObject[] };
      return answer;
    },
  };
}

/** https://docs.aws.amazon.com/vpc/latest/userguide/nat-gateway-working-with.html#nat-gateway-deleting */
function withBlackholes(world: SimulatedAccount, answer: AwsResponse): AwsResponse {
  const tables = xmlItems(answer.document?.fields, 'routeTableSet');
  for (const route of tables.flatMap((table) => xmlItems(table, 'routeSet')))
    if (world.natGateways.get(xmlText(route, 'natGatewayId') ?? '')?.state === 'deleted')
      route['state'] = 'blackhole';
  return answer;
}

function matchesTagFilter(
  nat: XmlObject,
  { name, values }: { name: string; values: readonly string[] },
): boolean {
  const key = name.slice('tag:'.length);
  const tag = xmlItems(nat, 'tagSet').find((each) => xmlText(each, 'key') === key);
  return tag !== undefined && values.some((value) => matchesPattern(value, xmlText(tag, 'value') ?? ''));
}

function rejectMissingIds(call: AwsCall, listed: readonly XmlObject[]): void {
  for (const [key, id] of call.params) {
    if (!/^NatGatewayId\.\d+$/.test(key) || listed.some((nat) => nat['natGatewayId'] === id)) continue;
    const filtered = [...call.params.keys()].some((name) => name.startsWith('Filter.'));
    if (!filtered) throw new AwsError('NatGatewayNotFound', `NAT gateway ${id} was not found`);
  }
}

function correctDescription(world: SimulatedAccount, nat: XmlObject): void {
  const record = world.natGateways.get(String(nat['natGatewayId']));
  if (record === undefined) return;
  nat['state'] = record.state;
  if (record.state !== 'failed' || record.failure === undefined) return;
  nat['failureCode'] = record.failure.code;
  nat['failureMessage'] = record.failure.message;
}

async function create(world: SimulatedAccount, call: AwsCall, next: NextHandler): Promise<AwsResponse> {
  const subnetId = call.params.get('SubnetId') ?? '';
  const allocationId = call.params.get('AllocationId') ?? '';
  const privateIp = await claimPrivateAddress(
    world,
    subnetId,
    call.params.get('PrivateIpAddress') ?? (await pickAutoAssignedPrivateIp(world, subnetId)),
  );
  const addresses = await world.read('DescribeAddresses', { 'AllocationId.1': allocationId });
  if (xmlText(xmlItems(addresses, 'addressesSet')[0], 'associationId') !== undefined) {
    throw new AwsError(
      'Resource.AlreadyAssociated',
      `Elastic IP address [${allocationId}] is already associated`,
    );
  }
  const failure = await missingInternetGatewayFailure(world, subnetId);
  const answer = await next(call);
  const nat = xmlChild(answer.document?.fields, 'natGateway');
  const [address] = xmlItems(nat, 'natGatewayAddressSet');
  const record: NatRecord = {
    id: String(nat['natGatewayId']),
    interfaceId: xmlText(address, 'networkInterfaceId') ?? '',
    privateIp,
    emulatorIp: xmlText(address, 'privateIp') ?? '',
    ...(failure === undefined ? {} : { failure }),
    state: 'pending',
  };
  world.natGateways.add(record);
  afterDelay(world, async () => {
    record.state = failure === undefined ? 'available' : 'failed';
    if (failure !== undefined) await release(world, record);
  });
  correctDescription(world, nat);
  const document = answer.document!;
  return { ...answer, document: { ...document, fields: world.natGateways.correct(document.fields) } };
}

export async function missingInternetGatewayFailure(
  world: SimulatedAccount,
  subnetId: string,
): Promise<NatRecord['failure']> {
  const [subnet] = xmlItems(await world.read('DescribeSubnets', { 'SubnetId.1': subnetId }), 'subnetSet');
  const vpcId = xmlText(subnet, 'vpcId') ?? '';
  const gateways = await world.read('DescribeInternetGateways', {
    'Filter.1.Name': 'attachment.vpc-id',
    'Filter.1.Value.1': vpcId,
  });
  if (xmlItems(gateways, 'internetGatewaySet').length > 0) return undefined;
  return { code: 'Gateway.NotAttached', message: `Network ${vpcId} has no Internet gateway attached` };
}

async function remove(world: SimulatedAccount, call: AwsCall): Promise<AwsResponse> {
  const id = call.params.get('NatGatewayId') ?? '';
  const record = world.natGateways.get(id);
  if (record === undefined) throw new AwsError('NatGatewayNotFound', `NAT gateway ${id} was not found`);
  if (record.state !== 'deleting' && record.state !== 'deleted') {
    record.state = 'deleting';
    afterDelay(world, async () => {
      record.state = 'deleted';
      record.deletedAt = Date.now();
      await world.emulator.ec2('DeleteNatGateway', { NatGatewayId: id });
      await release(world, record);
    });
  }
  const fields = { natGatewayId: id };
  return {
    status: 200,
    headers: {},
    document: { name: 'DeleteNatGatewayResponse', fields: { requestId: call.id, ...fields } },
  };
}

/** Disassociates the gateway's Elastic IP and deletes its network interface. */
async function release(world: SimulatedAccount, record: NatRecord): Promise<void> {
  const found = await world.emulator.ec2('DescribeAddresses', {
    'Filter.1.Name': 'network-interface-id',
    'Filter.1.Value.1': record.interfaceId,
  });
  for (const address of xmlItems(found, 'addressesSet')) {
    const AssociationId = xmlText(address, 'associationId');
    if (AssociationId !== undefined) await world.emulator.ec2('DisassociateAddress', { AssociationId });
  }
  await world.emulator
    .ec2('DeleteNetworkInterface', { NetworkInterfaceId: record.interfaceId })
    .catch((error: unknown) => {
      if (!(error instanceof AwsError) || !error.code.endsWith('NotFound')) throw error;
    });
}

function afterDelay(world: SimulatedAccount, change: () => Promise<void>): void {
  const timer = setTimeout(() => {
    const changing = world.ec2Lock(async () => {
      await change();
      await world.mirror.apply();
    });
    changing.catch((error: unknown) => console.error('Cannot update a NAT gateway', error));
  }, world.delays.natMs);
  timer.unref();
}
