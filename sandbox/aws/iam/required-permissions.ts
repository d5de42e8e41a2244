/**
 * Maps an API call to the IAM actions, resources and condition keys that it requires.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
import { parseStructListParameter, type AwsCall } from '../proxy/call.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { EC2_RESOURCE_KINDS } from '../proxy/kinds.ts';
import type { EmulatedAccount, ConditionKeys, RequiredPermission } from './permission.ts';
import { parseXml, xmlItems, xmlChild, xmlText } from '../proxy/xml.ts';
import { isSpotLaunch } from '../ec2/capacity.ts';
import { attachedKeyPermissions } from '../ec2/volume-key.ts';
import { parseChangeBatch } from '../route53/records.ts';
import { existingEc2Resources } from './ec2-resources.ts';

/** Returns all permissions that the call requires. */
export async function requiredPermissions(
  call: AwsCall,
  account: EmulatedAccount,
): Promise<RequiredPermission[]> {
  if (call.service === 'ec2') return ec2Permissions(call, account);
  if (call.service === 'iam') return iamPermissions(call, account);
  if (call.service === 'kms') return kmsPermissions(call, account);
  const action = `${call.service}:${call.action}`;
  if (call.service === 'sns') return [{ action, resource: call.params.get('TopicArn') ?? '*' }];
  if (call.service === 'monitoring') {
    const { Namespace = '' } = JSON.parse(String(call.body)) as { Namespace?: string };
    return [
      { action: `cloudwatch:${call.action}`, resource: '*', context: { 'cloudwatch:namespace': Namespace } },
    ];
  }
  if (call.service === 'elasticloadbalancing')
    return [...elbPermissions(call, account), ...dependentPermissions(call, account)];
  if (call.service !== 'route53') return [{ action, resource: call.params.get('RoleArn') ?? '*' }];
  const [, type, id] = /\/(hostedzone|change|healthcheck)\/([^/]+)/.exec(call.path) ?? [];
  return [
    {
      action,
      resource: type === undefined ? '*' : `arn:aws:route53:::${type}/${id}`,
      context: recordContext(call),
    },
  ];
}

/** https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/specifying-conditions-route53.html */
function recordContext({ action, body }: AwsCall): ConditionKeys {
  if (action !== 'ChangeResourceRecordSets') return {};
  const records = parseChangeBatch(parseXml(body.toString()).fields).map(({ record }) => record);
  return {
    [`route53:${action}NormalizedRecordNames`]: records.map(({ name }) => name.replace(/\.$/, '')),
    [`route53:${action}RecordTypes`]: records.map(({ type }) => type),
  };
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

/** Returns the permissions for calls that ELB makes as the caller, assuming the account's first load balancer. */
function dependentPermissions(
  { action, params }: AwsCall,
  { region, accountId }: EmulatedAccount,
): RequiredPermission[] {
  const permissions: RequiredPermission[] = (DESCRIBED[action] ?? []).map((what) => ({
    action: `ec2:Describe${what}`,
    resource: '*',
  }));
  if (action !== 'CreateLoadBalancer') return permissions;
  const role = 'aws-service-role/elasticloadbalancing.amazonaws.com/AWSServiceRoleForElasticLoadBalancing';
  permissions.push({
    action: 'iam:CreateServiceLinkedRole',
    resource: `arn:aws:iam::${accountId}:role/${role}`,
  });
  // Only some accounts require this: https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/3917
  if (params.has('SecurityGroups.member.1'))
    permissions.push({
      action: 'ec2:GetSecurityGroupsForVpc',
      resource: `arn:aws:ec2:${region}:${accountId}:vpc/*`,
    });
  return permissions;
}

/** Returns the permissions for an ELB call. Tagging on creation requires `AddTags` as well as the create action. */
function elbPermissions(call: AwsCall, account: EmulatedAccount): RequiredPermission[] {
  const resource = elbResourceArn(call, account);
  const context = tagContext(call.params);
  const own = { action: `elasticloadbalancing:${call.action}`, resource, context };
  if (!call.action.startsWith('Create') || !('aws:TagKeys' in context)) return [own];
  const creating = { ...context, 'elasticloadbalancing:CreateAction': call.action };
  return [own, { action: 'elasticloadbalancing:AddTags', resource, context: creating }];
}

/** https://docs.aws.amazon.com/service-authorization/latest/reference/list_awselasticloadbalancingv2.html */
function elbResourceArn({ action, params }: AwsCall, { region, accountId }: EmulatedAccount): string {
  if (action.startsWith('Describe')) return '*';
  const type = action === 'CreateTargetGroup' ? 'targetgroup' : 'loadbalancer/net';
  const named = [...params.values()].find((value) => value.startsWith('arn:aws:elasticloadbalancing:'));
  return named ?? `arn:aws:elasticloadbalancing:${region}:${accountId}:${type}/${params.get('Name')}/*`;
}

/*
 * EC2 requires the action on every resource that a call references or creates, plus `CreateTags` to tag on creation.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
 */

/** Resource types that a call creates. For `CreateVpc` and similar, the action implies the type. */
const CREATED: Readonly<Record<string, readonly string[]>> = {
  RunInstances: ['instance', 'network-interface', 'volume'],
  AllocateAddress: ['elastic-ip'],
  CreateImage: ['image', 'snapshot'],
  CreateNatGateway: ['natgateway'],
  CreateTransitGatewayVpcAttachment: ['transit-gateway-attachment'],
};

async function ec2Permissions(call: AwsCall, account: EmulatedAccount): Promise<RequiredPermission[]> {
  const action = `ec2:${call.action}`;
  if (/^(Describe|GetEbs)/.test(call.action)) return [{ action, resource: '*' }];
  const context = call.action.endsWith('Tags') ? tagContext(call.params) : {};
  const existing = await existingEc2Resources(call, account.emulator);
  const permissions = [
    ...existing.map(({ type, id }) => ({ action, resource: arnOf(account, type, id), context })),
    ...typesCreatedBy(call.action).map((type) => ({
      action,
      resource: arnOf(account, type, '*'),
      context: newResourceContext(call, account, type),
    })),
  ];
  return [
    ...(permissions.length === 0 ? [{ action, resource: '*' }] : permissions),
    ...tagOnCreatePermissions(call, account),
    ...volumeKeyPermissions(call, account),
    ...(await attachedKeyPermissions(call, account)),
    ...(call.action === 'RunInstances' ? await passRolePermissions(call, account) : []),
    ...(isSpotLaunch(call.params) ? [spotRolePermission(account)] : []),
  ];
}

/** A few actions have the parameter's name in the plural. */
const tagSpecificationsOf = ({ params }: AwsCall) =>
  ['TagSpecification', 'TagSpecifications'].flatMap((name) => parseStructListParameter(params, name));

/** A request's tags are condition keys only for the new resource that gets them. */
function newResourceContext(call: AwsCall, account: EmulatedAccount, type: string): ConditionKeys {
  const tags = tagSpecificationsOf(call).find((one) => one.get('ResourceType') === type) ?? [];
  const peer = call.params.get('PeerVpcId');
  return {
    ...keysAndTags([...tags]),
    ...(peer !== null && { 'ec2:AccepterVpc': arnOf(account, 'vpc', peer) }),
  };
}

/** Assumes the account's first spot launch, at which EC2 creates its service-linked role as the caller. */
const spotRolePermission = ({ accountId }: EmulatedAccount): RequiredPermission => ({
  action: 'iam:CreateServiceLinkedRole',
  resource: `arn:aws:iam::${accountId}:role/aws-service-role/spot.amazonaws.com/AWSServiceRoleForEC2Spot`,
});

/**
 * Returns the KMS permissions needed to encrypt a volume, because EC2 uses the key with the caller's permissions.
 * Without them, AWS accepts the call and fails the volume or instance seconds later; the sandbox rejects the call.
 * https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html
 */
function volumeKeyPermissions(
  { params }: AwsCall,
  { region, accountId }: EmulatedAccount,
): RequiredPermission[] {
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

function typesCreatedBy(action: string): readonly string[] {
  const type = action.replace(/^Create/, '').replaceAll(/(?<=[a-z])(?=[A-Z])/g, '-');
  return (
    CREATED[action] ??
    EC2_RESOURCE_KINDS.map(({ resourceType }) => resourceType).filter(
      (each) => action.startsWith('Create') && each === type.toLowerCase(),
    )
  );
}

/** Builds the ARN of an EC2 resource. Image and snapshot ARNs have no account id. */
const arnOf = ({ region, accountId }: EmulatedAccount, type: string, id: string): string =>
  `arn:aws:ec2:${region}:${type === 'image' || type === 'snapshot' ? '' : accountId}:${type}/${id}`;

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/supported-iam-actions-tagging.html */
function tagOnCreatePermissions(call: AwsCall, account: EmulatedAccount): RequiredPermission[] {
  return tagSpecificationsOf(call).map((specification) => ({
    action: 'ec2:CreateTags',
    resource: arnOf(account, specification.get('ResourceType') ?? '', '*'),
    context: {
      'ec2:CreateAction': call.action,
      ...keysAndTags([...specification].map(([name, value]) => [name, value])),
    },
  }));
}

const tagContext = (params: URLSearchParams): ConditionKeys => keysAndTags([...params]);

/** Builds the tag condition keys from parameters that end in `Tag.N.Key` and `Tag.N.Value`. */
function keysAndTags(pairs: readonly (readonly [string, string])[]): ConditionKeys {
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
async function passRolePermissions(
  { params }: AwsCall,
  { emulator }: EmulatedAccount,
): Promise<RequiredPermission[]> {
  const given = params.get('IamInstanceProfile.Name') ?? params.get('IamInstanceProfile.Arn');
  if (given === null) return [];
  const InstanceProfileName = given.split('/').at(-1) ?? '';
  // RunInstances reports a missing instance profile itself.
  const found = await emulator.query('iam', 'GetInstanceProfile', { InstanceProfileName }).catch(() => ({}));
  return xmlItems(xmlChild(found, 'InstanceProfile'), 'Roles').map((role) => ({
    action: 'iam:PassRole',
    resource: xmlText(role, 'Arn') ?? '*',
    context: { 'iam:PassedToService': 'ec2.amazonaws.com' },
  }));
}

/*
 * Permissions for IAM calls.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_awsidentityandaccessmanagementiam.html
 */

const ENTITIES = [
  { parameter: 'InstanceProfileName', noun: 'InstanceProfile', type: 'instance-profile' },
  { parameter: 'RoleName', noun: 'Role', type: 'role' },
  { parameter: 'UserName', noun: 'User', type: 'user' },
] as const;

async function iamPermissions(
  call: AwsCall,
  { accountId, emulator }: EmulatedAccount,
): Promise<RequiredPermission[]> {
  const { action: name, params } = call;
  const action = `iam:${name}`;
  const entity = ENTITIES.find(({ parameter }) => params.has(parameter));
  if (entity === undefined) return [{ action, resource: resourceIn(params, accountId) }];
  const { parameter, noun, type } = entity;
  const id = params.get(parameter) ?? '';
  const known = name.startsWith('Create') ? undefined : await lookUp(emulator, noun, id);
  // A missing entity has no path, so IAM denies the call if the caller's policy is restricted to a path.
  const path = params.get('Path') ?? '/';
  const resource = known?.arn ?? `arn:aws:iam::${accountId}:${type}${path}${id}`;
  const boundary = params.get('PermissionsBoundary') ?? known?.boundary;
  const context: ConditionKeys = boundary === undefined ? {} : { 'iam:PermissionsBoundary': boundary };
  const permissions: RequiredPermission[] = [{ action, resource, context }];
  if (parseStructListParameter(params, 'Tags.member').length > 0 && name.startsWith('Create'))
    permissions.push({ action: `iam:Tag${noun}`, resource });
  if (name === 'AddRoleToInstanceProfile') {
    const role = await lookUp(emulator, 'Role', params.get('RoleName') ?? '');
    const passed = { 'iam:PassedToService': 'ec2.amazonaws.com' };
    if (role !== undefined) permissions.push({ action: 'iam:PassRole', resource: role.arn, context: passed });
  }
  return permissions;
}

/** The resource of a call that names no role, user or instance profile: a policy, the simulated principal, or `*`. */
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
  const found = await emulator.query('iam', `Get${noun}`, { [`${noun}Name`]: name }).catch(() => undefined);
  const arn = found && xmlText(found, noun, 'Arn');
  if (arn === undefined) return undefined;
  const boundary = xmlText(found, noun, 'PermissionsBoundary', 'PermissionsBoundaryArn');
  return boundary === undefined ? { arn } : { arn, boundary };
}

/*
 * KMS requires the action on the key, whether the call refers to it by id, ARN or alias.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_awskeymanagementservice.html
 */

interface Input {
  readonly KeyId?: string;
  readonly TargetKeyId?: string;
  readonly AliasName?: string;
  readonly CiphertextBlob?: string;
  readonly EncryptionContext?: Readonly<Record<string, string>>;
  readonly Tags?: readonly { readonly TagKey: string }[];
}

interface Alias {
  readonly AliasName: string;
  readonly TargetKeyId?: string;
}

/** The emulator's ciphertext starts with the key id, which has this length. */
export const KEY_ID_LENGTH = 36;

async function kmsPermissions(
  call: AwsCall,
  { accountId, emulator, ...account }: EmulatedAccount,
): Promise<RequiredPermission[]> {
  const { region = account.region } = call;
  const action = `kms:${call.action}`;
  const input = JSON.parse(call.body.toString() || '{}') as Input;
  const arn = (path: string): string => `arn:aws:kms:${region}:${accountId}:${path}`;
  if (call.action === 'CreateKey') {
    const tagging = { action: 'kms:TagResource', resource: arn('key/*') };
    return [{ action, resource: '*' }, ...((input.Tags ?? []).length === 0 ? [] : [tagging])];
  }
  const { Aliases } = await emulator.kms<{ readonly Aliases: readonly Alias[] }>('ListAliases', {}, region);
  const ciphertextKeyId = Buffer.from(input.CiphertextBlob ?? '', 'base64').toString(
    'latin1',
    0,
    KEY_ID_LENGTH,
  );
  const given = (input.KeyId ?? input.TargetKeyId ?? ciphertextKeyId).replace(
    /^arn:.*?:(?:key\/)?(?=[^:]*$)/,
    '',
  );
  // KMS resolves the key before it authorizes the call.
  if (given.startsWith('alias/') && Aliases.every(({ AliasName }) => AliasName !== given)) return [];
  const id = Aliases.find(({ AliasName }) => AliasName === given)?.TargetKeyId ?? given;
  const aliases = Aliases.filter(({ TargetKeyId }) => TargetKeyId === id).map(({ AliasName }) => AliasName);
  const pairs = Object.entries(input.EncryptionContext ?? {});
  const context = {
    ...(aliases.length === 0 ? {} : { 'kms:ResourceAliases': aliases }),
    ...Object.fromEntries(pairs.map(([name, value]) => [`kms:EncryptionContext:${name}`, value])),
  };
  const { AliasName } = input;
  return [
    { action, resource: id === '' ? '*' : arn(`key/${id}`), context },
    ...(AliasName === undefined ? [] : [{ action, resource: arn(AliasName) }]),
  ];
}
