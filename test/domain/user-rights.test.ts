/** The table "What a user may do" of docs/control-plane/users.md, and the same users under the approval policy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  actorOfSigner,
  comparisonRefusal,
  controlRefusal,
  restorePlanRefusal,
  startRefusal,
} from '../../domain/approvals/decisions.ts';
import {
  needsSecondPerson,
  whyNotCovered,
  withEquivalentOperations,
} from '../../domain/approvals/permissions.ts';
import { approvalPolicySchema } from '../../domain/approvals/policy.ts';
import { scopeOf } from '../../domain/approvals/scope.ts';
import { UserRights } from '../../domain/users/rights.ts';

const zones = ['zone01'];
const POLICY = approvalPolicySchema.parse({
  rules: [
    { who: ['operator'], start: ['*'], approve: ['*'], zones },
    { who: ['starter'], start: ['NodeJoin', 'RestoreObjects', 'PromoteZone'] },
    { who: ['approver'], approve: ['NodeJoin', 'RestoreObjects'], zones },
    { who: ['pipeline'], start: ['*'], services: ['web'], zones },
    { who: ['pipeline'], start: ['*'], applications: ['shop'], zones },
    { who: ['planner', 'approver'], services: ['web'], zones },
  ],
  secondPerson: [{ operations: ['ProveBackup', 'EtcdRestore'], zones }],
  slack: { bots: ['bot'] },
});
const USERS = ['admin', 'bot', 'operator', 'starter', 'approver', 'pipeline', 'planner', 'viewer'];
const rightsOf = (user, policy) => new UserRights(user, user === 'admin' ? 'cluster-admin' : 'view', policy);
const who = (may) => USERS.filter((user) => may(rightsOf(user, POLICY))).join(' ');
const notRefused = (refusal) => USERS.filter((user) => refusal(user) === undefined).join(' ');
const JOIN = { id: 'join', type: 'NodeJoin', zone: 'zone01', zones };

test('without a policy, only cluster-admin users change anything', () => {
  for (const may of ['cluster-admin', 'edit', 'view']) {
    const rights = new UserRights('alice', may, undefined);
    for (const answer of [
      rights.mayStart('NodeJoin'),
      rights.mayControl(JOIN),
      rights.mayAutomate(JOIN),
      rights.mayManageAutomation(JOIN),
      rights.mayQuery(['RestoreObjects'], 'zone01'),
    ])
      assert.equal(answer, may === 'cluster-admin');
    assert.ok(rights.mayQuery('unconfined', 'zone01'));
  }
  assert.match(rightsOf('viewer').denial('start'), /only cluster-admin users may start/);
  assert.match(rightsOf('viewer', POLICY).denial('start'), /does not let viewer start/);
});

test('a view user whose rules all name services or applications is confined', () => {
  assert.equal(
    who((one) => one.isConfined),
    'pipeline planner',
  );
  assert.ok(!new UserRights('pipeline', 'edit', POLICY).isConfined);
});

test('in a confined rule, "*" starts only releases', () => {
  assert.equal(
    who((one) => one.mayStart('NodeJoin')),
    'admin bot operator starter',
  );
  for (const type of ['ApplyServices', 'RollingServiceUpdate'])
    assert.equal(
      who((one) => one.mayStart(type)),
      'admin bot operator pipeline',
    );
});

test("a release cannot block the id of another user's release", () => {
  const users = (id, type = 'ApplyServices') => who((one) => one.mayUseId({ id, type, zone: 'zone01' }, []));
  assert.equal(users('services-zone01-shop'), 'admin bot pipeline');
  assert.equal(users('services-zone01'), USERS.join(' '));
  assert.equal(users('any', 'NodeJoin'), USERS.join(' '));
});

test('a query is open to its audience, and to confined users only in their zones', () => {
  const users = (audience, zone = 'zone01') => who((one) => one.mayQuery(audience, zone));
  assert.equal(users('all'), USERS.join(' '));
  for (const found of [users('all', 'zone02'), users('unconfined')])
    assert.equal(found, 'admin bot operator starter approver viewer');
  assert.equal(users(['UpgradeZone', 'RestoreObjects']), 'admin bot operator starter approver');
  assert.equal(users(['ApplyServices']), 'admin bot operator approver pipeline planner');
});

test('an operation is controlled by the users with a rule for it, and by its starter while they may start it', () => {
  const users = (facts) => who((one) => one.mayControl({ ...JOIN, ...facts }));
  assert.equal(users({ starter: 'viewer' }), 'admin bot operator starter approver');
  assert.equal(users({ zone: 'zone02' }), 'admin bot starter');
  assert.equal(users({ type: 'PromoteZone' }), 'admin bot starter');
  const type = 'RollingServiceUpdate';
  assert.equal(users({ type, id: 'roll-zone01-bank' }), 'admin bot operator');
  assert.equal(users({ type, id: 'roll-zone01-web' }), 'admin bot operator pipeline');
  assert.equal(users({ type, starter: 'pipeline' }), 'admin bot operator pipeline');
});

test("a release's recorded services outweigh its id", () => {
  const may = (id, names, staysWithinServices = true) =>
    rightsOf('pipeline', POLICY).mayControl({
      id,
      type: 'ApplyServices',
      zone: 'zone01',
      release: names && { services: names.map((service) => ({ service })), staysWithinServices },
    });
  assert.equal(may('services-zone01', ['web']), true);
  assert.equal(may('services-zone01', ['web'], false), false);
  assert.equal(may('services-zone01', []), false);
  assert.equal(may('services-zone01-web', ['web', 'bank']), false);
  assert.equal(may('services-zone01_web', undefined), false);
  assert.equal(may('remove-zone01-web', ['web'], false), true);
});

test('only a user who may run an operation alone can automate it', () => {
  assert.equal(
    who((one) => one.mayManageAutomation(JOIN)),
    'operator starter',
  );
  assert.equal(
    who((one) => one.mayAutomate(JOIN)),
    'operator',
  );
  assert.equal(
    who((one) => one.mayAutomate({ type: 'ProveBackup', zones })),
    '',
  );
  const policy = approvalPolicySchema.parse({ rules: [{ who: ['starter'], start: ['CheckDrift'] }] });
  assert.ok(rightsOf('starter', policy).mayAutomate({ type: 'CheckDrift', zones }));
});

test('only a listed bot can vouch for a Slack user', () => {
  assert.deepEqual(actorOfSigner(POLICY, { person: 'operator' }), { actor: 'operator' });
  assert.deepEqual(actorOfSigner(POLICY, { person: 'bot', slackUser: 'U1' }), { actor: 'slack:U1' });
  assert.match(actorOfSigner(POLICY, { person: 'operator', slackUser: 'U1' }).refusal, /cannot vouch/);
});

const releaseOf = (service, application) => ({ services: [{ service, application }] });

test('planning needs a rule that covers the release or the restore in that zone', () => {
  assert.equal(
    notRefused((user) => comparisonRefusal(POLICY, 'zone01', releaseOf('api', 'shop'), user)),
    'operator starter approver pipeline',
  );
  assert.match(comparisonRefusal(POLICY, 'zone02', releaseOf('web'), 'planner'), /plan it in zone02$/);
  assert.match(comparisonRefusal(POLICY, 'zone01', releaseOf('bank'), 'planner'), /touches service "bank"/);
  assert.equal(
    notRefused((user) => restorePlanRefusal(POLICY, { type: 'RestoreObjects', zones }, user)),
    'bot operator starter approver',
  );
});

test('a confined rule does not cover a release that reaches beyond its service, and the refusal says why', () => {
  const release = { ...releaseOf('web'), beyondService: 'adds a secret' };
  const scope = { type: 'ApplyServices', zones, release };
  assert.match(startRefusal(POLICY, scope, 'pipeline', true), /zone01: the release adds a secret/);
  assert.match(startRefusal(POLICY, scope, 'viewer', true), /zone01 \(allowed: operator\)/);
  assert.match(startRefusal(POLICY, JOIN, 'pipeline', true), /zone01 \(allowed/);
  assert.equal(whyNotCovered({ services: ['web'] }, { ...release, services: [] }), 'adds a secret');
});

test('a confined starter can stop their release before its scope is known, but not answer beyond its plan', () => {
  const refusal = (action) =>
    controlRefusal(
      POLICY,
      { type: 'ApplyServices', zones },
      { action, actor: 'pipeline', starter: 'pipeline' },
    );
  assert.equal(refusal('abort'), undefined);
  assert.match(refusal('approve'), /does not let pipeline approve/);
  assert.match(refusal('keep'), /does not let pipeline answer/);
});

test('a second person is needed in any zone of the operation, and for another operation with the same effect', () => {
  const scope = scopeOf('RestoreObjects', { zone: 'zone02', sourceZone: 'zone01' });
  assert.ok(needsSecondPerson(withEquivalentOperations(POLICY), scope));
  assert.deepEqual(scopeOf('NodeJoin', {}).zones, ['*']);
});

test('an operation in all zones needs a second person if any zone does', () => {
  assert.ok(needsSecondPerson(POLICY, { type: 'ProveBackup', zones: ['*'] }));
});

test('an operation that no user could approve does not start', () => {
  assert.match(startRefusal(POLICY, { ...JOIN, zones: ['zone02'] }, 'starter', true), /lets no user approve/);
  assert.match(
    startRefusal(POLICY, { type: 'ProveBackup', zones }, 'operator', false),
    /lets no user approve/,
  );
});

test('a refused approval says whether a rule or a second person is missing, and an abort needs neither', () => {
  const refusal = (actor, action) =>
    controlRefusal(POLICY, { type: 'EtcdRestore', zones }, { action, actor, starter: 'operator' });
  assert.match(refusal('operator', 'approve'), /needs a second person/);
  assert.match(refusal('viewer', 'approve'), /does not let viewer approve/);
  assert.equal(refusal('viewer', 'abort'), undefined);
});

test('only a rule with "*" covers an operation of a newer release', () => {
  assert.equal(
    who((one) => one.mayControl({ ...JOIN, type: 'NewerType' })),
    'admin bot operator',
  );
});
