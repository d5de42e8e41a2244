/** Which entry under `people` an AWS identity has. The ARNs have the forms that STS returns for each source of credentials. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lastingIdentity } from '../../domain/aws/identities.ts';
import { personWithArn } from '../../domain/access.ts';
import { sharedRoleWarnings } from '../../clients/control-plane/first-user.ts';
import { rolesThatCouldImpersonate } from '../../domain/approvals/same-person.ts';
import { UserRights } from '../../domain/users/rights.ts';
import { approvalPolicySchema } from '../../domain/approvals/policy.ts';
import { hasConfinedApprovers, isConfinedUser } from '../../domain/approvals/permissions.ts';
import { QUERY_WORKFLOWS } from '../../domain/users/query-workflows.ts';
import { OPERATION_TYPE_NAMES } from '../../domain/approvals/scope.ts';
import { assertNoUserIsFreed } from '../../clients/control-plane/update.ts';

const ROLE = 'arn:aws:iam::123456789012:role/platform';
const session = (name, role = 'platform', account = '123456789012') =>
  `arn:aws:sts::${account}:assumed-role/${role}/${name}`;

for (const [source, [today, tomorrow]] of Object.entries({
  'a role profile': ['aws-sdk-js-1798929173599', 'aws-sdk-js-1799015573599'],
  'an MFA session of the AWS CLI': ['botocore-session-1798929173', 'botocore-session-1799015573'],
  'aws-vault': ['1798929173599123000', '1799015573599123000'],
  'an instance': ['i-0abcdefabcdefabcd', 'i-0123456789abcdef0'],
  'an ECS task': ['abcdefabcdefabcdefabcdefabcdef01', '0123456789abcdef0123456789abcdef'],
  CodeBuild: ['AWSCodeBuild-5c1e6a2e-8f0b-4c1d-9a55-0e7f3b2d1c44', 'AWSCodeBuild-0'],
}))
  test(`the user of ${source} is known again in the next session`, () => {
    const people = { team: { aws: lastingIdentity(session(today)), may: 'cluster-admin' } };
    assert.equal(personWithArn(people, session(tomorrow))?.person, 'team');
    assert.match(
      sharedRoleWarnings({}, people).join(),
      /everyone who can assume \S+:role\/platform gets cluster-admin/,
    );
    assert.deepEqual(sharedRoleWarnings(people, people), []);
  });

test('a name that stays is listed as it is, and gives its role nothing', () => {
  const personal = [
    'arn:aws:iam::123456789012:user/20270102',
    session('20270102', 'AWSReservedSSO_Admin_0123456789abcdef'),
  ];
  for (const arn of [...personal, session('alice'), session('GitHubActions')])
    assert.equal(lastingIdentity(arn), arn);
  for (const aws of personal)
    assert.deepEqual(sharedRoleWarnings({}, { alice: { aws, may: 'cluster-admin' } }), []);
  assert.equal(personWithArn({ alice: { aws: session('alice'), may: 'view' } }, session('bob')), undefined);
});

test("a role's entry covers only its own sessions, whatever its path, and yields to a session's entry", () => {
  const people = {
    team: { aws: ROLE.replace('role/', 'role/teams/'), may: 'edit' },
    bob: { aws: session('bob'), may: 'view' },
  };
  const personOf = (arn) => personWithArn(people, arn)?.person;
  assert.deepEqual([session('alice'), session('bob')].map(personOf), ['team', 'bob']);
  for (const arn of [
    session('x', 'platform2'),
    session('platform', 'teams'),
    session('x', 'platform', '210987654321'),
    ROLE.replace('role', 'user'),
  ])
    assert.equal(personOf(arn), undefined, arn);
});

test('a role and one of its sessions are two approvers only if its trust policy says so', () => {
  const identities = { team: ROLE, bob: session('bob') };
  assert.deepEqual(rolesThatCouldImpersonate({ identities }, 'team', 'bob'), ['123456789012/platform']);
});

const RULES = [
  { who: ['ci'], start: ['*'], services: ['hello'], zones: ['zone01'] },
  { who: ['ci'], applications: ['shop'] },
  { who: ['ci'], start: ['EtcdBackupRestore'], zones: ['zone02'] },
];

test('with "may: none", deleting any rules takes rights away and adds none', () => {
  const rightsWith = (mask) => {
    const rights = new UserRights(
      'ci',
      'none',
      approvalPolicySchema.parse({ rules: RULES.filter((_, at) => mask & (1 << at)) }),
    );
    const queries = Object.entries(QUERY_WORKFLOWS).flatMap(([name, audience]) =>
      ['zone01', 'zone02'].filter((zone) => rights.mayQuery(audience, zone)).map((zone) => `${name} ${zone}`),
    );
    return new Set([
      ...queries,
      ...OPERATION_TYPE_NAMES.filter((type) => rights.mayStart(type)),
      ...(rights.isConfined ? [] : ['histories']),
    ]);
  };
  assert.equal(rightsWith(0).size, 0);
  assert.ok(new UserRights('ci', 'none', undefined).isConfined);
  for (let mask = 1; mask < 8; mask++)
    for (const deleted of [1, 2, 4])
      assert.deepEqual(rightsWith(mask & ~deleted).difference(rightsWith(mask)), new Set());
});

test('an update cannot turn a pipeline with "may: view" into a viewer by deleting its rule', () => {
  const context = (may, rules) => ({
    people: { ci: { aws: session('push'), may } },
    approvals: approvalPolicySchema.parse({ rules }),
  });
  const before = context('view', [RULES[0]]);
  assert.throws(() => assertNoUserIsFreed(before, context('view', []), 'prod.yaml'), /people\.ci\.may/);
  assertNoUserIsFreed(before, context('none', []), 'prod.yaml');
  assertNoUserIsFreed(context('view', []), context('view', []), 'prod.yaml');
});

const policyOf = (...rules) =>
  approvalPolicySchema.parse({ rules: rules.map((rule) => ({ who: ['ci'], ...rule })) });
const [OWN_SERVICE, ANY_SERVICE] = [{ services: ['web'] }, {}].map((scope) => ({
  approve: ['RollingServiceUpdate'],
  ...scope,
}));

test('a user with "may: none" is confined, unless a rule goes beyond named services', () => {
  const policies = [undefined, policyOf(OWN_SERVICE), policyOf(OWN_SERVICE, ANY_SERVICE)];
  assert.deepEqual(
    policies.map((policy) => isConfinedUser(policy, { person: 'ci', may: 'none' })),
    [true, true, false],
  );
});

test('only a rule for named services in that zone makes a confined approver', () => {
  const has = (rule) => hasConfinedApprovers(policyOf(ANY_SERVICE, rule), 'RollingServiceUpdate', 'zone01');
  assert.deepEqual([OWN_SERVICE, { ...OWN_SERVICE, zones: ['zone02'] }].map(has), [true, false]);
});

test('only the name of a role is matched whatever its capitals', () => {
  const federated = (name) => `arn:aws:sts::123456789012:federated-user/${name}`;
  assert.equal(personWithArn({ ci: { aws: federated('ci'), may: 'view' } }, federated('CI')), undefined);
});
