/**
 * What calls of EC2 need: the action on all that they name and make, and tags of their own on what they tag at creation.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
 */
import { structuresOf } from './call.ts';
import type { Call } from './call.ts';
import { KINDS, kindOfId } from './kinds.ts';
import type { Account, Context, Need } from './need.ts';
import { itemsOf, objectOf, textOf } from './xml.ts';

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

export async function ec2Needs(call: Call, account: Account): Promise<Need[]> {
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

export const tagContext = (params: URLSearchParams): Context => keysAndTags([...params]);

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
