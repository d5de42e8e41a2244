import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { arnsForPolicySimulation } from '../../clients/doctor/permissions.ts';
import { iamPolicyNamesFor, WORKER_ROLES, type IamPolicyName } from '../../domain/aws/worker-roles.ts';
import { permissionsBoundaryArn } from '../../domain/aws/account-names.ts';
import { accountStackTemplate } from '../../domain/iam/account-stack.ts';
import {
  workerPolicy,
  type Policy,
  type PolicyStatement,
  managedPolicies,
  abbreviated,
} from '../../domain/iam/worker-policies.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { matchesPattern } from '../../sandbox/aws/proxy/call.ts';
import reference from '../../sandbox/aws/iam-actions.json' with { type: 'json' };
import { evaluatePolicies } from '../../sandbox/aws/iam/policy.ts';
import { planOf, zoneFacts } from './zone-fixtures.ts';
import { allowedNetworksPolicy, changeAllowedNetworks } from '../../domain/iam/allowed-networks.ts';

const place = {
  region: 'us-east-1',
  accountId: '123456789012',
  bucket: zoneFacts().bucket,
  domain: 'prod.example.com',
};
const replica = { bucket: 'copies', region: 'eu-west-1', kmsKey: 'alias/zonewright-replica' };

/**
 * The size limit of a managed policy, excluding white space:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html
 */
const MAX_POLICY_LENGTH = 6_144;

/** An action's entry in the AWS Service Authorization Reference. */
interface KnownAction {
  /** The ARN patterns of the resources that it needs; empty if it supports only `*`. */
  readonly resources: readonly string[];
  /** The condition keys that it supports, limited to those that our policies use. */
  readonly conditions: readonly string[];
}

/**
 * An entry for each action that the Temporal workers call, from
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
const KNOWN = new Map<string, KnownAction>(Object.entries(reference));

/** True if two ARN patterns can match the same ARN, comparing each field up to its first `*`. */
const overlaps = (pattern: string, arn: string): boolean => {
  const parts = pattern.split(':');
  return arn.split(':').every((part, at) => {
    const [one = '', other = ''] = [parts[at] ?? '', part].map((text) => text.split('*')[0]);
    return one.startsWith(other) || other.startsWith(one);
  });
};

function faultsOf({ Action, Resource, Condition = {} }: PolicyStatement, _at, all): string[] {
  const keys = Object.values(Condition).flatMap((block) => Object.keys(block));
  return Action.filter((action) => !action.endsWith(':*')).flatMap((action) => {
    const known = KNOWN.get(action);
    if (known === undefined) return [`${action}: no such action in iam-actions.json`];
    const { resources, conditions } = known;
    if ((resources.length === 0) !== Resource.includes('*')) return [`${action}: on ${Resource.join()}`];
    const granted = all.filter((one) => one.Action.includes(action)).flatMap((one) => one.Resource);
    const unmet = resources.filter((arn) => !granted.some((pattern) => overlaps(pattern, arn)));
    const unknown = keys.filter(
      (key) => !conditions.includes(key.replace(/(Tag\/|EncryptionContext:).*/, '$1*')),
    );
    return [...unmet, ...unknown].map((what) => `${action}: ${what}`);
  });
}

suite(
  "each host's policy fits the size limit and uses only documented actions, resources and conditions",
  () => {
    for (const host of iamPolicyNamesFor())
      test(host, () => {
        const policy = workerPolicy(host, { ...place, replica });
        const parts = Object.values(managedPolicies(host, { ...place, replica }));
        assert.equal(parts.length, 1);
        assert.ok(parts.every((part) => JSON.stringify(part).length <= MAX_POLICY_LENGTH));
        assert.deepEqual(policy.Statement.flatMap(faultsOf), []);
      });
  },
);

suite('with the longest names, each managed policy fits and a role gets all of its statements', () => {
  const regions = [
    'ap-southeast-7',
    'cn-northwest-1',
    'eusc-de-east-1',
    'us-gov-west-1',
    'us-iso-east-1',
    'us-isob-east-1',
    'eu-isoe-west-1',
    'us-isof-south-1',
  ];
  for (const region of regions)
    test(region, () => {
      const longest = { ...place, region, bucket: 'b'.repeat(63) };
      const { Resources } = accountStackTemplate({ ...longest, domain: 'prod.example.com', present: [] });
      const documentOf = (name: string) => Resources[name]?.Properties['PolicyDocument'] as Policy;
      for (const [name, { Type }] of Object.entries(Resources))
        if (Type === 'AWS::IAM::ManagedPolicy')
          assert.ok(JSON.stringify(documentOf(name)).length <= MAX_POLICY_LENGTH, name);
      const attached = Resources['AwsRole']?.Properties['ManagedPolicyArns'] as { Ref: string }[];
      assert.deepEqual(
        attached.flatMap(({ Ref }) => documentOf(Ref).Statement),
        workerPolicy('aws', longest).Statement.map(abbreviated),
      );
      // A role has one permissions boundary, so that policy cannot be split.
      assert.deepEqual(documentOf('ZonePolicy'), workerPolicy('zone', longest));
    });
});

test('statements that do not fit go into a second policy of the same role', () => {
  const tooLong = { ...place, bucket: 'b'.repeat(200) };
  const { Resources } = accountStackTemplate({ ...tooLong, domain: 'prod.example.com', present: [] });
  const parts = ['AwsPolicy', 'Aws2Policy'];
  assert.deepEqual(
    Resources['AwsRole']?.Properties['ManagedPolicyArns'],
    parts.map((Ref) => ({ Ref })),
  );
  const documents = parts.map((name) => Resources[name]?.Properties['PolicyDocument'] as Policy);
  assert.ok(documents.every((document) => JSON.stringify(document).length <= MAX_POLICY_LENGTH));
  assert.deepEqual(
    documents.flatMap(({ Statement }) => Statement),
    workerPolicy('aws', tooLong).Statement.map(abbreviated),
  );
});

test('doctor simulates each action on a concrete resource of its type that its statement covers', () => {
  for (const region of ['us-east-1', 'cn-north-1'])
    for (const host of WORKER_ROLES)
      for (const { Action, Resource } of workerPolicy(host, { ...place, region }).Statement.filter(
        ({ Effect }) => Effect === 'Allow',
      ))
        for (const action of Action) {
          const arns = arnsForPolicySimulation(action, Resource, { ...place, region });
          assert.notDeepEqual(arns, [], action);
          for (const arn of arns.filter((one) => one !== '*')) {
            assert.doesNotMatch(arn, /\*/);
            for (const patterns of [Resource, KNOWN.get(action)?.resources ?? []])
              assert.ok(
                patterns.some((pattern) => matchesPattern(pattern, arn)),
                `${action} on ${arn}`,
              );
          }
        }
});

/** API calls whose IAM action has a different name. */
const ACTIONS: Readonly<Record<string, string>> = {
  HeadObject: 'GetObject',
  ListObjectsV2: 'ListBucket',
  ListObjectVersions: 'ListBucketVersions',
  CreateMultipartUpload: 'PutObject',
  UploadPart: 'PutObject',
  UploadPartCopy: 'PutObject',
  CompleteMultipartUpload: 'PutObject',
  ListMultipartUploads: 'ListBucketMultipartUploads',
  CopyObject: 'PutObject',
  DeleteObjects: 'DeleteObject',
  GetObjectLockConfiguration: 'GetBucketObjectLockConfiguration',
};

test("every AWS call of the activities is allowed by some host's policy", () => {
  const allowed = new Set(
    iamPolicyNamesFor().flatMap((host) =>
      workerPolicy(host, { ...place, replica }).Statement.flatMap(({ Action }) => Action),
    ),
  );
  const root = join(import.meta.dirname, '../..');
  const imports =
    /import (?:type )?\{([^}]*)\} from '@aws-sdk\/client-(ec2|elastic-load-balancing|iam|kms|route-53|s3)(?:-v2)?'/g;
  const called = globSync(['activities/**/*.ts', 'connections/{ec2-readers,multipart-upload,state/*}.ts'], {
    cwd: root,
  }).flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(imports)].flatMap(([, names = '', service = '']) =>
      [...names.matchAll(/\b(?:paginate(\w+)|(\w+)Command\b)/g)].map(([, page, command]) => {
        const name = page ?? command ?? '';
        return `${service.replaceAll('-', '')}:${ACTIONS[name] ?? name}`;
      }),
    ),
  );
  assert.ok(called.length > 50);
  assert.deepEqual(
    [...new Set(called)].filter((action) => !allowed.has(action)),
    // Tried for a duplicate of the first key, but never granted: it would reach other teams' keys.
    ['kms:ScheduleKeyDeletion'],
  );
});

test("the machines' IAM roles stay within their permissions boundary", () => {
  const boundary = [workerPolicy('zone', place)];
  const https = { contact: 'ops@example.com', challenge: 'dns' } as const;
  const roles = planOf({ https }).steps.filter(({ kind }) => kind === 'role');
  const statements = roles.flatMap(({ plan }) => (plan as PlanOf<'role'>).statements);
  assert.ok(statements.length > 3);
  const context = {
    'kms:ViaService': `s3.${place.region}.amazonaws.com`,
    'kms:EncryptionContext:aws:s3:arn': `arn:aws:s3:::${place.bucket}`,
  };
  for (const { Action, Resource } of statements)
    for (const action of Action)
      for (const resource of Resource) {
        const request = { action, resource: resource.replaceAll('*', 'x'), context };
        assert.equal(evaluatePolicies(boundary, request), 'allowed', `${action} ${resource}`);
      }
});

test("the longest list of networks fits IAM's limit for inline policies, and CloudFormation's for a template", () => {
  const allow = Array.from({ length: 60 }, (_, at) => `vpc-${String(at).padStart(17, '0')}`);
  const longest = { ...place, region: 'us-isof-south-1', bucket: 'b'.repeat(63), replica };
  const allowedNetworks = changeAllowedNetworks([], { allow });
  assert.ok(JSON.stringify(allowedNetworksPolicy(allowedNetworks, longest)).length <= 10_240);
  assert.ok(
    JSON.stringify(accountStackTemplate({ ...longest, allowedNetworks, present: [] })).length <= 51_200,
  );
  assert.throws(() => changeAllowedNetworks(['tgw-00000000'], { allow }), /at most 60/);
  assert.throws(() => changeAllowedNetworks([], { allow: ['vpc-*'] }), /the id of a VPC/);
});

test('a transit gateway that was named may belong to another account', () => {
  const request = {
    action: 'ec2:CreateTransitGatewayVpcAttachment',
    resource: 'arn:aws:ec2:us-east-1:999999999999:transit-gateway/tgw-00000000',
    context: {},
  };
  assert.equal(evaluatePolicies([allowedNetworksPolicy(['tgw-00000000'], place)], request), 'allowed');
});

test("no worker or machine reaches the control plane, or another team's security groups and TXT records", () => {
  const ec2 = 'arn:aws:ec2:us-east-1:123456789012';
  const tags = {
    'aws:ResourceTag/zonewright:operation': 'x',
    'aws:ResourceTag/zonewright:control-plane': 'prod',
  };
  for (const host of iamPolicyNamesFor())
    for (const [action, resource, context = {}] of [
      ['s3:GetObject', `arn:aws:s3:::${place.bucket}/control-plane/context`],
      ['s3:PutObject', `arn:aws:s3:::${place.bucket}/control-plane/context`],
      ['ec2:AttachVolume', `${ec2}:volume/vol-1`, tags],
      ['ec2:AuthorizeSecurityGroupIngress', `${ec2}:security-group/sg-1`],
      [
        'route53:ChangeResourceRecordSets',
        'arn:aws:route53:::hostedzone/Z1',
        { 'route53:ChangeResourceRecordSetsNormalizedRecordNames': 'example.com' },
      ],
    ] as const)
      assert.notEqual(
        evaluatePolicies([workerPolicy(host, place)], { action, resource, context }),
        'allowed',
        `${host} ${action}`,
      );
});

suite('Temporal workers', () => {
  const account = `${place.region}:${place.accountId}`;
  const role = (name: string) => `arn:aws:iam::${place.accountId}:role/${name}`;
  const bounded = { 'iam:PermissionsBoundary': permissionsBoundaryArn(place) };
  const ours = { 'aws:ResourceTag/zonewright:operation': 'x' };
  for (const [what, host, action, resource, context, expected] of [
    [
      'cannot terminate an instance that zonewright did not create',
      'aws',
      'ec2:TerminateInstances',
      `arn:aws:ec2:${account}:instance/i-1`,
      {},
      false,
    ],
    [
      'can terminate their own instances',
      'aws',
      'ec2:TerminateInstances',
      `arn:aws:ec2:${account}:instance/i-1`,
      ours,
      true,
    ],
    ['cannot create a role without the boundary', 'aws', 'iam:CreateRole', role('zonewright/x'), {}, false],
    ['can create a role with the boundary', 'aws', 'iam:CreateRole', role('zonewright/x'), bounded, true],
    ['cannot change an unrelated role', 'aws', 'iam:PutRolePolicy', role('admin'), bounded, false],
    [
      'cannot pass an unrelated role to an instance',
      'aws',
      'iam:PassRole',
      role('admin'),
      { 'iam:PassedToService': 'ec2.amazonaws.com' },
      false,
    ],
    [
      'cannot change A records from a border',
      'zone',
      'route53:ChangeResourceRecordSets',
      'arn:aws:route53:::hostedzone/Z1',
      { 'route53:ChangeResourceRecordSetsRecordTypes': 'A' },
      false,
    ],
    [
      'cannot decrypt CA keys on the aws host',
      'aws',
      'kms:Decrypt',
      `arn:aws:kms:${account}:key/1`,
      {},
      false,
    ],
    [
      'cannot use a volume key except through EC2',
      'aws',
      'kms:CreateGrant',
      `arn:aws:kms:${account}:key/1`,
      {},
      false,
    ],
    [
      'cannot launch an instance from the pki host',
      'pki',
      'ec2:RunInstances',
      `arn:aws:ec2:${account}:instance/*`,
      {},
      false,
    ],
  ] as const satisfies readonly (readonly [
    string,
    IamPolicyName,
    string,
    string,
    Record<string, string>,
    boolean,
  ])[])
    test(what, () => {
      const verdict = evaluatePolicies([workerPolicy(host, place)], { action, resource, context });
      assert.equal(verdict === 'allowed', expected);
    });
});
