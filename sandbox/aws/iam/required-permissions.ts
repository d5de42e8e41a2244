/**
 * What a call needs to be allowed, in the words of policies.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
import { structuresOf, type Call } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { kindOfId, KINDS } from '../proxy/kinds.ts';
import type { Account, Context, Need } from './permission.ts';
import { itemsOf, objectOf, textOf } from '../proxy/xml.ts';

/** Everything that must be allowed for the call to go on. */
export async function needsOf(call: Call, account: Account): Promise<Need[]> {
  if (call.service === 'ec2') return ec2Needs(call, account);
  if (call.service === 'iam') return iamNeeds(call, account);
  if (call.service === 'kms') return kmsNeeds(call, account);
  const action = `${call.service}:${call.action}`;
  if (call.service === 'elasticloadbalancing')
    return [...balancingNeeds(call, account), ...dependentNeeds(call, account)];
  if (call.service !== 'route53') return [{ action, resource: call.params.get('RoleArn') ?? '*' }];
  const [, type, id] = /\/(hostedzone|change|healthcheck)\/([^/]+)/.exec(call.path) ?? [];
  return [{ action, resource: type === undefined ? '*' : `arn:aws:route53:::${type}/${id}` }];
}

/** https://docs.aws.amazon.com/elasticloadbalancing/latest/userguide/elb-api-permissions.html */
const DESCRIBED: Readonly<Record<string, readonly string[]>> = {
  CreateLoadBalancer: [
    'AccountAttributes',
    'Addresses',
    'InternetGateways',
    'SecurityGroups',
    'Subnets',
    'Vpcs',
  ],
  CreateTargetGroup: ['InternetGateways', 'Vpcs'],
  RegisterTargets: ['Instances', 'InternetGateways', 'Subnets', 'Vpcs'],
};

/** What Elastic Load Balancing calls as the caller. Each load balancer is treated as the account's first. */
function dependentNeeds({ action, params }: Call, { region, accountId }: Account): Need[] {
  const needs: Need[] = (DESCRIBED[action] ?? []).map((what) => ({
    action: `ec2:Describe${what}`,
    resource: '*',
  }));
  if (action !== 'CreateLoadBalancer') return needs;
  const role = 'aws-service-role/elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing';
  needs.push({ action: 'iam:CreateServiceLinkedRole', resource: `arn:aws:iam::${accountId}:role/${role}` });
  // Only some accounts require it: https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/3917
  if (params.has('SecurityGroups.member.1'))
    needs.push({
      action: 'ec2:GetSecurityGroupsForVpc',
      resource: `arn:aws:ec2:${region}:${accountId}:vpc/*`,
    });
  return needs;
}

/** Who tags what is made needs leave for both. */
function balancingNeeds(call: Call, account: Account): Need[] {
  const [resource, context] = [balancedBy(call, account), tagContext(call.params)];
  const own = { action: `elasticloadbalancing:${call.action}`, resource, context };
  if (!call.action.startsWith('Create') || !('aws:TagKeys' in context)) return [own];
  const creating = { ...context, 'elasticloadbalancing:CreateAction': call.action };
  return [own, { action: 'elasticloadbalancing:AddTags', resource, context: creating }];
}

/** https://docs.aws.amazon.com/service-authorization/latest/reference/list_awselasticloadbalancingv2.html */
function balancedBy({ action, params }: Call, { region, accountId }: Account): string {
  if (action.startsWith('Describe')) return '*';
  const type = action === 'CreateTargetGroup' ? 'targetgroup' : 'loadbalancer/net';
  const named = [...params.values()].find((value) => value.startsWith('arn:aws:elasticloadbalancing:'));
  return named ?? `arn:aws:elasticloadbalancing:${region}:${accountId}:${type}/${params.get('Name')}/*`;
}

/*
 * What calls of EC2 need: the action on all that they name and make, and tags of their own on what they tag at creation.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
 */

/** Types of what a call touches beside what it names by id; `CreateVpc` and its like say theirs themselves. */
const TOUCHED: Readonly<Record<string, readonly string[]>> = {
  RunInstances: ['instance', 'network-interface', 'volume'],
  AllocateAddress: ['elastic-ip'],
  // Their association names it.
  DisassociateAddress: ['elastic-ip'],
  DisassociateRouteTable: ['route-table'],
  CreateImage: ['image', 'snapshot'],
  CreateNatGateway: ['natgateway'],
};

async function ec2Needs(call: Call, account: Account): Promise<Need[]> {
  const action = `ec2:${call.action}`;
  if (/^(Describe|GetEbs)/.test(call.action)) return [{ action, resource: '*' }];
  const named = [...call.params.values()].flatMap((value) => {
    const kind = kindOfId(value);
    return kind === undefined ? [] : arnOf(account, kind.resourceType, value);
  });
  const made = touchedBy(call.action).map((type) => arnOf(account, type, '*'));
  const resources = [...new Set([...named, ...made])];
  const context = tagContext(call.params);
  return [
    ...(resources.length === 0 ? ['*'] : resources).map((resource) => ({ action, resource, context })),
    ...tagged(call, account),
    ...volumeKeyNeeds(call, account),
    ...(call.action === 'RunInstances' ? await passedRole(call, account) : []),
  ];
}

/**
 * EC2 uses a volume's KMS key as the caller. AWS accepts the call and fails the volume or instance seconds later; the sandbox
 * refuses the call. https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html
 */
function volumeKeyNeeds({ params }: Call, { region, accountId }: Account): Need[] {
  const actions = [
    'CreateGrant',
    'Decrypt',
    'DescribeKey',
    'GenerateDataKeyWithoutPlaintext',
    'ReEncryptFrom',
    'ReEncryptTo',
  ];
  const context = { 'kms:ViaService': `ec2.${region}.amazonaws.com`, 'kms:GrantIsForAWSResource': 'true' };
  return [...params]
    .filter(([name]) => /(^|\.Ebs\.)KmsKeyId$/.test(name))
    .map(([, key]) => (key.includes(':key/') ? key : `arn:aws:kms:${region}:${accountId}:key/*`))
    .flatMap((resource) => actions.map((action) => ({ action: `kms:${action}`, resource, context })));
}

function touchedBy(action: string): readonly string[] {
  const type = action.replace(/^Create/, '').replaceAll(/(?<=[a-z])(?=[A-Z])/g, '-');
  return (
    TOUCHED[action] ??
    KINDS.map(({ resourceType }) => resourceType).filter(
      (each) => action.startsWith('Create') && each === type.toLowerCase(),
    )
  );
}

/** Images and snapshots are named without an account. */
const arnOf = ({ region, accountId }: Account, type: string, id: string): string =>
  `arn:aws:ec2:${region}:${type === 'image' || type === 'snapshot' ? '' : accountId}:${type}/${id}`;

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/supported-iam-actions-tagging.html */
function tagged(call: Call, account: Account): Need[] {
  return structuresOf(call.params, 'TagSpecification').map((specification) => ({
    action: 'ec2:CreateTags',
    resource: arnOf(account, specification.get('ResourceType') ?? '', '*'),
    context: {
      'ec2:CreateAction': call.action,
      ...keysAndTags([...specification].map(([name, value]) => [name, value])),
    },
  }));
}

const tagContext = (params: URLSearchParams): Context => keysAndTags([...params]);

/** From `…Tag.1.Key`, `…Tag.1.Value`, whatever stands before. */
function keysAndTags(pairs: readonly (readonly [string, string])[]): Context {
  const values = new Map(pairs);
  const keys = pairs.filter(([name]) => /(^|\.)Tag(s\.member)?\.\d+\.Key$/.test(name));
  if (keys.length === 0) return {};
  const tags = keys.map(([name, key]) => [
    `aws:RequestTag/${key}`,
    values.get(name.replace(/Key$/, 'Value')) ?? '',
  ]);
  return { ...Object.fromEntries(tags), 'aws:TagKeys': [...new Set(keys.map(([, key]) => key))] };
}

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_use_passrole.html */
async function passedRole({ params }: Call, { emulator }: Account): Promise<Need[]> {
  const given = params.get('IamInstanceProfile.Name') ?? params.get('IamInstanceProfile.Arn');
  if (given === null) return [];
  const InstanceProfileName = given.split('/').at(-1) ?? '';
  // One that is not there is refused by whoever launches.
  const found = await emulator.ask('iam', 'GetInstanceProfile', { InstanceProfileName }).catch(() => ({}));
  return itemsOf(objectOf(found, 'InstanceProfile'), 'Roles').map((role) => ({
    action: 'iam:PassRole',
    resource: textOf(role, 'Arn') ?? '*',
    context: { 'iam:PassedToService': 'ec2.amazonaws.com' },
  }));
}

/*
 * What calls of IAM need.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_awsidentityandaccessmanagementiam.html
 */

const ENTITIES = [
  { parameter: 'InstanceProfileName', noun: 'InstanceProfile', type: 'instance-profile' },
  { parameter: 'RoleName', noun: 'Role', type: 'role' },
  { parameter: 'UserName', noun: 'User', type: 'user' },
] as const;

async function iamNeeds(call: Call, { accountId, emulator }: Account): Promise<Need[]> {
  const { action: name, params } = call;
  const action = `iam:${name}`;
  const entity = ENTITIES.find(({ parameter }) => params.has(parameter));
  if (entity === undefined) return [{ action, resource: resourceIn(params, accountId) }];
  const { parameter, noun, type } = entity;
  const id = params.get(parameter) ?? '';
  const known = name.startsWith('Create') ? undefined : await lookUp(emulator, noun, id);
  // IAM knows no path of what is not there, and so denies it to whoever may only look below one.
  const path = params.get('Path') ?? '/';
  const resource = known?.arn ?? `arn:aws:iam::${accountId}:${type}${path}${id}`;
  const boundary = params.get('PermissionsBoundary') ?? known?.boundary;
  const context: Context = boundary === undefined ? {} : { 'iam:PermissionsBoundary': boundary };
  const needs: Need[] = [{ action, resource, context }];
  if (structuresOf(params, 'Tags.member').length > 0 && name.startsWith('Create'))
    needs.push({ action: `iam:Tag${noun}`, resource });
  if (name === 'AddRoleToInstanceProfile') {
    const role = await lookUp(emulator, 'Role', params.get('RoleName') ?? '');
    const passed = { 'iam:PassedToService': 'ec2.amazonaws.com' };
    if (role !== undefined) needs.push({ action: 'iam:PassRole', resource: role.arn, context: passed });
  }
  return needs;
}

/** What else a call may be about: a policy, or whatever lies below a path. */
function resourceIn(params: URLSearchParams, accountId: string): string {
  const policy = params.get('PolicyName');
  if (policy !== null) return `arn:aws:iam::${accountId}:policy${params.get('Path') ?? '/'}${policy}`;
  return params.get('PolicyArn') ?? params.get('PolicySourceArn') ?? '*';
}

async function lookUp(
  emulator: Emulator,
  noun: string,
  name: string,
): Promise<{ readonly arn: string; readonly boundary?: string } | undefined> {
  const found = await emulator.ask('iam', `Get${noun}`, { [`${noun}Name`]: name }).catch(() => undefined);
  const arn = found && textOf(found, noun, 'Arn');
  if (arn === undefined) return undefined;
  const boundary = textOf(found, noun, 'PermissionsBoundary', 'PermissionsBoundaryArn');
  return boundary === undefined ? { arn } : { arn, boundary };
}

/*
 * What calls of KMS need: the action on the key, whatever it is called by.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_awskeymanagementservice.html
 */

interface Input {
  readonly KeyId?: string;
  readonly TargetKeyId?: string;
  readonly AliasName?: string;
  readonly CiphertextBlob?: string;
  readonly Tags?: readonly { readonly TagKey: string }[];
}

interface Alias {
  readonly AliasName: string;
  readonly TargetKeyId?: string;
}

/** What the emulator seals begins with the id of its key. */
const ID_LENGTH = 36;

async function kmsNeeds(call: Call, { region, accountId, emulator }: Account): Promise<Need[]> {
  const action = `kms:${call.action}`;
  const input = JSON.parse(call.body.toString() || '{}') as Input;
  const arn = (path: string): string => `arn:aws:kms:${region}:${accountId}:${path}`;
  if (call.action === 'CreateKey') {
    const tagging = { action: 'kms:TagResource', resource: arn('key/*') };
    return [{ action, resource: '*' }, ...((input.Tags ?? []).length === 0 ? [] : [tagging])];
  }
  const { Aliases } = await emulator.askKms<{ readonly Aliases: readonly Alias[] }>('ListAliases');
  const sealed = Buffer.from(input.CiphertextBlob ?? '', 'base64').toString('latin1', 0, ID_LENGTH);
  const given = (input.KeyId ?? input.TargetKeyId ?? sealed).replace(/^arn:.*?:(?:key\/)?(?=[^:]*$)/, '');
  // KMS finds the key before it asks whether the caller may use it.
  if (given.startsWith('alias/') && Aliases.every(({ AliasName }) => AliasName !== given)) return [];
  const id = Aliases.find(({ AliasName }) => AliasName === given)?.TargetKeyId ?? given;
  const aliases = Aliases.filter(({ TargetKeyId }) => TargetKeyId === id).map(({ AliasName }) => AliasName);
  const context = aliases.length === 0 ? {} : { 'kms:ResourceAliases': aliases };
  const { AliasName } = input;
  return [
    { action, resource: id === '' ? '*' : arn(`key/${id}`), context },
    ...(AliasName === undefined ? [] : [{ action, resource: arn(AliasName) }]),
  ];
}
