/**
 * Implements idempotency by client token. A repeated request returns the resource that the first one created. Reusing a
 * token with different parameters, or for a terminated instance, is an error.
 * AWS has been recorded refusing a repeated CreateNetworkInterface with a fixed address as `InvalidIPAddress.InUse`.
 * That contradicts the documentation, which this rule follows.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html
 */
import {
  AwsError,
  isSuccessResponse,
  type AwsResponse,
  type AwsCall,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import { ec2ResourceKindOfId } from '../proxy/kinds.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlText, type XmlObject } from '../proxy/xml.ts';

/** For each action, the response field that holds the created resource and the field that holds its id. */
const CREATED: Readonly<Record<string, { readonly field: string | undefined; readonly id: string }>> = {
  RunInstances: { field: 'instancesSet', id: 'instanceId' },
  CreateNatGateway: { field: 'natGateway', id: 'natGatewayId' },
  CreateRouteTable: { field: 'routeTable', id: 'routeTableId' },
  CreateVpcEndpoint: { field: 'vpcEndpoint', id: 'vpcEndpointId' },
  CreateVolume: { field: undefined, id: 'volumeId' },
  CreateLaunchTemplate: { field: 'launchTemplate', id: 'launchTemplateId' },
  CreateNetworkInterface: { field: 'networkInterface', id: 'networkInterfaceId' },
  CopyImage: { field: undefined, id: 'imageId' },
};

/** As recorded on AWS, these actions refuse the token of a deleted resource. */
const SINGLE_USE = new Set(['CreateNetworkInterface', 'CreateRouteTable', 'CreateVolume']);

interface Remembered {
  readonly fingerprint: string;
  readonly ids: readonly string[];
  readonly answer: AwsResponse;
}

export function clientTokenEmulation(world: SimulatedAccount): AwsBehaviorMiddleware {
  const remembered = new Map<string, Remembered>();
  return {
    name: 'client-tokens',
    actions: Object.keys(CREATED).map((action) => `ec2:${action}`),
    async apply(call, next) {
      const token = call.params.get('ClientToken');
      if (token === null || token === '') return next(call);
      if (token.length > 64)
        throw new AwsError('InvalidParameterValue', `ClientToken "${token}" exceeds 64 characters`);
      const key = `${call.action} ${token} ${await zoneOf(world, call)}`;
      const fingerprint = fingerprintOf(call);
      const known = remembered.get(key);
      if (known !== undefined) return repeat(world, call, known, fingerprint);
      const answer = await next(call);
      if (isSuccessResponse(answer)) remembered.set(key, { fingerprint, ids: idsOf(call, answer), answer });
      return answer;
    },
  };
}

/** Returns the availability zone to which a RunInstances client token is scoped, or an empty string if none. */
async function zoneOf(world: SimulatedAccount, call: AwsCall): Promise<string> {
  if (call.action !== 'RunInstances') return '';
  const subnetId = call.params.get('SubnetId') ?? call.params.get('NetworkInterface.1.SubnetId');
  if (subnetId === null) return call.params.get('Placement.AvailabilityZone') ?? '';
  const subnets = await world.read('DescribeSubnets', { 'SubnetId.1': subnetId });
  return xmlText(xmlItems(subnets, 'subnetSet')[0], 'availabilityZone') ?? '';
}

function fingerprintOf(call: AwsCall): string {
  const pairs = [...call.params].filter(([name]) => !['ClientToken', 'Version', 'DryRun'].includes(name));
  return JSON.stringify(pairs.sort(([a], [b]) => (a < b ? -1 : 1)));
}

function idsOf(call: AwsCall, answer: AwsResponse): string[] {
  const { field, id } = CREATED[call.action]!;
  const fields = answer.document?.fields ?? {};
  const created = field === undefined ? [fields] : xmlItems(fields, field);
  return created.flatMap((each) => xmlText(each, id) ?? []);
}

async function repeat(
  world: SimulatedAccount,
  call: AwsCall,
  known: Remembered,
  fingerprint: string,
): Promise<AwsResponse> {
  if (known.fingerprint !== fingerprint) {
    const message =
      'The client token you have provided is associated with a resource with different parameters.';
    throw new AwsError('IdempotentParameterMismatch', message);
  }
  const kind = ec2ResourceKindOfId(known.ids[0] ?? '');
  const name = known.answer.document?.name;
  if (kind === undefined || name === undefined) return known.answer;
  if (call.action === 'RunInstances') refuseTerminated(world, known.ids);
  const params = Object.fromEntries(known.ids.map((id, i) => [`${idParameter(kind.idField)}.${i + 1}`, id]));
  const described = await world.read(kind.describe, params).catch((error: unknown) => {
    // The resource has since been deleted.
    if (error instanceof AwsError) return undefined;
    throw error;
  });
  const now = described === undefined ? undefined : currentResponseFields(call, described, kind.set);
  if (now === undefined && SINGLE_USE.has(call.action)) {
    const message =
      'The client token you have provided is associated with a resource that is already deleted.';
    throw new AwsError('IdempotentParameterMismatch', message);
  }
  return now === undefined
    ? known.answer
    : { ...known.answer, document: { name, fields: { ...known.answer.document?.fields, ...now } } };
}

function refuseTerminated(world: SimulatedAccount, ids: readonly string[]): void {
  for (const id of ids) {
    const state = world.instances.get(id)?.state;
    if (state !== 'terminated' && state !== 'shutting-down') continue;
    const message = `The client token you have provided is associated with instance ${id}, which has been terminated.`;
    throw new AwsError('IdempotentInstanceTerminated', message);
  }
}

function currentResponseFields(call: AwsCall, described: XmlObject, set: string): XmlObject | undefined {
  const { field } = CREATED[call.action]!;
  if (call.action === 'RunInstances') {
    const instances = xmlItems(described, 'reservationSet').flatMap((each) => xmlItems(each, 'instancesSet'));
    return instances.length === 0 ? undefined : { instancesSet: { item: instances } };
  }
  const created = xmlItems(described, set)[0];
  return created === undefined || call.action === 'CopyImage'
    ? undefined
    : field === undefined
      ? created
      : { [field]: created };
}

const idParameter = (field: string): string => field.charAt(0).toUpperCase() + field.slice(1);
