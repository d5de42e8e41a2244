import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { simulatedResources } from '../../clients/doctor/permissions.ts';
import { POLICY_HOSTS, WORKER_ROLES, type PolicyHost } from '../../domain/aws/worker-roles.ts';
import { boundaryArn } from '../../domain/aws/account-names.ts';
import { accountStack } from '../../domain/iam/account-stack.ts';
import { workerPolicy, type Policy, type PolicyStatement } from '../../domain/iam/worker-policies.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { matchesPattern } from '../../sandbox/aws/proxy/call.ts';
import reference from '../../sandbox/aws/iam-actions.json' with { type: 'json' };
import { evaluatePolicies } from '../../sandbox/aws/iam/policy.ts';
import { planOf, zoneFacts } from './zone-fixtures.ts';

const place = { region: 'us-east-1', accountId: '123456789012', bucket: zoneFacts().bucket };

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html: managed policies, white space aside. */
const LONGEST = 6_144;

/** What the service authorization reference says of an action. */
interface KnownAction {
  /** ARNs of what it must be allowed on; it knows none where it is allowed on everything. */
  readonly resources: readonly string[];
  /** Condition keys that it fills in, as far as policies of ours use them. */
  readonly conditions: readonly string[];
}

/** https://docs.aws.amazon.com/service-authorization/latest/reference/: an entry for each action that workers call. */
const KNOWN = new Map<string, KnownAction>(Object.entries(reference));

/** Whether a pattern takes any of the ARNs that another stands for: where both begin the same. */
const meets = (pattern: string, arn: string): boolean => {
  const parts = pattern.split(':');
  return arn.split(':').every((part, at) => {
    const [one = '', other = ''] = [parts[at] ?? '', part].map((text) => text.split('*')[0]);
    return one.startsWith(other) || other.startsWith(one);
  });
};

function faultsOf({ Action, Resource, Condition = {} }: PolicyStatement): string[] {
  const keys = Object.values(Condition).flatMap((block) => Object.keys(block));
  return Action.flatMap((action) => {
    const known = KNOWN.get(action);
    if (known === undefined) return [`${action}: no such action in iam-actions.json`];
    const { resources, conditions } = known;
    if ((resources.length === 0) !== Resource.includes('*')) return [`${action}: on ${Resource.join()}`];
    const unmet = resources.filter((arn) => !Resource.some((pattern) => meets(pattern, arn)));
    const unknown = keys.filter(
      (key) => !conditions.includes(key.replace(/(Tag\/|EncryptionContext:).*/, '$1*')),
    );
    return [...unmet, ...unknown].map((what) => `${action}: ${what}`);
  });
}

suite('the policy of each host', () => {
  for (const host of POLICY_HOSTS)
    test(host, () => {
      const policy = workerPolicy(host, place);
      assert.ok(JSON.stringify(policy).length <= LONGEST);
      assert.deepEqual(policy.Statement.flatMap(faultsOf), []);
    });
});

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
      const { Resources } = accountStack({ ...longest, domain: 'prod.example.com', present: [] });
      const documentOf = (name: string) => Resources[name]?.Properties['PolicyDocument'] as Policy;
      for (const [name, { Type }] of Object.entries(Resources))
        if (Type === 'AWS::IAM::ManagedPolicy')
          assert.ok(JSON.stringify(documentOf(name)).length <= LONGEST, name);
      const attached = Resources['AwsRole']?.Properties['ManagedPolicyArns'] as { Ref: string }[];
      assert.deepEqual(
        attached.flatMap(({ Ref }) => documentOf(Ref).Statement),
        workerPolicy('aws', longest).Statement,
      );
      // A role has one permissions boundary, so that policy cannot be split.
      assert.deepEqual(documentOf('ZonePolicy'), workerPolicy('zone', longest));
    });
});

test('statements that do not fit go into a second policy of the same role', () => {
  const tooLong = { ...place, bucket: 'b'.repeat(200) };
  const { Resources } = accountStack({ ...tooLong, domain: 'prod.example.com', present: [] });
  const parts = ['AwsPolicy', 'Aws2Policy'];
  assert.deepEqual(
    Resources['AwsRole']?.Properties['ManagedPolicyArns'],
    parts.map((Ref) => ({ Ref })),
  );
  const documents = parts.map((name) => Resources[name]?.Properties['PolicyDocument'] as Policy);
  assert.ok(documents.every((document) => JSON.stringify(document).length <= LONGEST));
  assert.deepEqual(
    documents.flatMap(({ Statement }) => Statement),
    workerPolicy('aws', tooLong).Statement,
  );
});

test('doctor simulates each action on a concrete resource of its type that its statement covers', () => {
  for (const region of ['us-east-1', 'cn-north-1'])
    for (const host of WORKER_ROLES)
      for (const { Action, Resource } of workerPolicy(host, { ...place, region }).Statement)
        for (const action of Action) {
          const arns = simulatedResources(action, Resource, { ...place, region });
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

/** Calls whose action has another name. */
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
};

test('whatever activities call is allowed to some host', () => {
  const allowed = new Set(
    POLICY_HOSTS.flatMap((host) => workerPolicy(host, place).Statement.flatMap(({ Action }) => Action)),
  );
  const root = join(import.meta.dirname, '../..');
  const imports =
    /import (?:type )?\{([^}]*)\} from '@aws-sdk\/client-(ec2|elastic-load-balancing|iam|kms|route-53|s3)(?:-v2)?'/g;
  const called = globSync('activities/**/*.ts', { cwd: root }).flatMap((file) =>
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
    [],
  );
});

test('what roles of machines may is within their boundary', () => {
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

suite('workers may not', () => {
  const account = `${place.region}:${place.accountId}`;
  const role = (name: string) => `arn:aws:iam::${place.accountId}:role/${name}`;
  const bounded = { 'iam:PermissionsBoundary': boundaryArn(place) };
  const ours = { 'aws:ResourceTag/zonewright:operation': 'x' };
  for (const [what, host, action, resource, context, expected] of [
    [
      'end a machine of others',
      'aws',
      'ec2:TerminateInstances',
      `arn:aws:ec2:${account}:instance/i-1`,
      {},
      false,
    ],
    ['(but their own)', 'aws', 'ec2:TerminateInstances', `arn:aws:ec2:${account}:instance/i-1`, ours, true],
    ['make a role without bounds', 'aws', 'iam:CreateRole', role('zonewright/x'), {}, false],
    ['(but one within them)', 'aws', 'iam:CreateRole', role('zonewright/x'), bounded, true],
    ['change a role of others', 'aws', 'iam:PutRolePolicy', role('admin'), bounded, false],
    [
      'give a role of others to a machine',
      'aws',
      'iam:PassRole',
      role('admin'),
      { 'iam:PassedToService': 'ec2.amazonaws.com' },
      false,
    ],
    [
      'lead names elsewhere from a machine',
      'zone',
      'route53:ChangeResourceRecordSets',
      'arn:aws:route53:::hostedzone/Z1',
      { 'route53:ChangeResourceRecordSetsRecordTypes': 'A' },
      false,
    ],
    ['open what authorities sealed', 'aws', 'kms:Decrypt', `arn:aws:kms:${account}:key/1`, {}, false],
    [
      'use a key for volumes except through EC2',
      'aws',
      'kms:CreateGrant',
      `arn:aws:kms:${account}:key/1`,
      {},
      false,
    ],
    ['launch a machine', 'pki', 'ec2:RunInstances', `arn:aws:ec2:${account}:instance/*`, {}, false],
  ] as const satisfies readonly (readonly [
    string,
    PolicyHost,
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
