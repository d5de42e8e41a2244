import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { controlRefusal, mayApproveOwnPlan, startRefusal } from '../../domain/approvals/decisions.ts';
import {
  approversOf,
  isPermitted,
  mayReadSecrets,
  needsSecondPerson,
} from '../../domain/approvals/permissions.ts';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { scopeOf } from '../../domain/approvals/scope.ts';
import { contextSchema } from '../../domain/context.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { workflowWorkerActivities } from '../../workers/workflow-activities.ts';

const person = (name: string) => ({ aws: `arn:aws:iam::123456789012:user/${name}`, may: 'view' });
const PEOPLE = Object.fromEntries(['alice', 'bob', 'carol', 'bot'].map((name) => [name, person(name)]));

function load(approvals: unknown, people: unknown = PEOPLE): ApprovalPolicy {
  const context = {
    temporal: { address: 'localhost:7233', namespace: 'default' },
    aws: { region: 'eu-central-1' },
    store: { bucket: 'store' },
    environment: { name: 'prod', domain: 'prod.example.com' },
    people,
    approvals,
  };
  const policy = parse(contextSchema, context, 'the context').approvals;
  assert.ok(policy);
  return policy;
}

const everything = (...who: string[]) => ({ who, start: ['*'], approve: ['*'] });
const destroy = (zone: string) => scopeOf('DestroyZone', { zone });
const secondPerson = [{ operations: ['DestroyZone'], zones: ['zone03'] }];
const slack = { bots: ['bot'], users: { UALICE: 'alice' } };

test('a policy that locks users out, or that has unknown names, is refused', () => {
  const cases: readonly [object, RegExp][] = [
    [{ rules: [] }, /approvals\.rules.*no user could start any operation/s],
    [{ rules: [{ who: ['alice'], approve: ['*'] }] }, /no user could start any operation/],
    [
      { rules: [{ who: ['alice'], start: ['BakeAmi'], zones: ['zone03'] }] },
      /no user could start any operation/,
    ],
    [{ rules: [{ who: ['alice'], start: ['*'] }] }, /alice may start it, but no user may approve it/],
    [
      {
        rules: [
          { who: ['alice'], start: ['NodeJoin'] },
          { who: ['bob'], approve: ['*'], zones: ['zone03'] },
        ],
      },
      /"approve" for NodeJoin in all zones/,
    ],
    [{ rules: [everything('alice')], secondPerson }, /second user for DestroyZone in zone03.*only alice/],
    [{ rules: [everything('alice', 'slack:UALICE')], secondPerson, slack }, /only alice/],
    [
      { rules: [everything('alice', 'slack:UBOB')], secondPerson, slack },
      /who\[1\].*"slack:UBOB".*tied to a person/s,
    ],
    [
      { rules: [everything('alicia')] },
      /rules\[0\]\.who\[0\].*"alicia".*a name under "people" \(alice, bob/s,
    ],
    [{ rules: [everything('slack:UBOB')] }, /a bot under "approvals.slack.bots"/],
    [{ rules: [everything('slack:bob')], slack }, /the id of a Slack user/],
    [{ rules: [everything('bot')], slack }, /a user, not a bot/],
    [{ rules: [everything('alice')], slack: { bots: ['robot'] } }, /slack\.bots\[0\].*"robot"/s],
    [
      { rules: [everything('alice')], slack: { bots: ['bot'], users: { UEVE: 'eve' } } },
      /users\.UEVE.*"eve"/s,
    ],
    [{ rules: [{ who: ['alice'], start: ['DestroyZones'] }] }, /did you mean "DestroyZone"/],
    [{ rules: [{ ...everything('alice'), zones: ['zone3'] }] }, /did you mean "zone03"/],
    [{ rules: [everything('alice')], unsigned: ['approve'] }, /unsigned\[0\].*"approve"/s],
    [{ rules: 'alice' }, /a list/],
  ];
  for (const [approvals, message] of cases) assert.throws(() => load(approvals), message);
  const twice = { alice: person('alice'), bob: person('alice') };
  assert.throws(
    () => load({ rules: [everything('alice', 'bob')] }, twice),
    /people\.bob\.aws.*that of "alice"/s,
  );
});

test('a policy may leave operations to no user, and needs no approver for those without a plan', () => {
  const policy = load({ rules: [{ who: ['alice'], start: ['EtcdBackupRestore'] }] });
  assert.equal(
    startRefusal(policy, scopeOf('EtcdBackupRestore', { zone: 'zone03' }), 'alice', false),
    undefined,
  );
  assert.match(startRefusal(policy, destroy('zone03'), 'alice', true) ?? '', /no user may/);
});

test('an operation needs permission in every zone that it touches', () => {
  const policy = load({
    rules: [everything('alice'), { ...everything('bob'), zones: ['zone04', 'zone05'] }],
  });
  const mayStart = (type: string, input: object) => isPermitted(policy, 'bob', 'start', scopeOf(type, input));
  assert.ok(mayStart('UpgradeZone', { zone: 'zone04', spec: { zone: 5 } }));
  assert.ok(!mayStart('UpgradeZone', { zone: 'zone04', spec: { zone: 3 } }));
  assert.ok(!mayStart('CreateZone', { zone: 'zone04', spec: { zone: 3 } }));
  assert.ok(!mayStart('RestoreObjects', { zone: 'zone04', sourceZone: 'zone03' }));
  assert.ok(!mayStart('PromoteZone', { zone: 'zone04' }));
  assert.ok(!mayStart('CleanUp', {}));
});

test('an operation needs a second person if any of its zones or parts does', () => {
  const policy = load({ rules: [everything('alice', 'bob')], secondPerson });
  const needs = (type: string, input: object) => needsSecondPerson(policy, scopeOf(type, input));
  assert.deepEqual(
    [
      needs('DestroyZone', { zone: 'zone03' }),
      needs('WipeZone', { zone: 'zone03' }),
      needs('UpgradeZone', { zone: 'zone03', spec: { zone: 4 } }),
      needs('DestroyZone', { zone: 'zone04' }),
      needs('NodeJoin', { zone: 'zone03' }),
    ],
    [true, true, true, false, false],
  );
  assert.ok(!mayApproveOwnPlan(policy, destroy('zone03'), 'alice'));
  assert.ok(mayApproveOwnPlan(policy, destroy('zone04'), 'alice'));
});

test('a start that no other user could approve is refused at once', () => {
  const policy = load({ rules: [everything('alice'), { who: ['bob'], start: ['*'] }], secondPerson });
  assert.equal(startRefusal(policy, destroy('zone03'), 'bob', true), undefined);
  assert.match(
    startRefusal(policy, destroy('zone03'), 'alice', true) ?? '',
    /no user approve .* if alice starts it/,
  );
});

test('a user who may only start can stop or retry, but not answer other questions', () => {
  const policy = load({ rules: [everything('alice'), { who: ['bob'], start: ['*'] }], unsigned: ['pause'] });
  const actions = [
    'pause',
    'resume',
    'abort',
    'reject',
    'retry',
    'roll-back',
    'approve',
    'keep',
    'terminate',
  ];
  const allowed = (actor: string) =>
    actions.filter(
      (action) => controlRefusal(policy, destroy('zone03'), { action, actor, starter: 'bob' }) === undefined,
    );
  assert.deepEqual(allowed('alice'), actions);
  assert.deepEqual(allowed('bob'), actions.slice(0, 6));
  assert.deepEqual(allowed('carol'), ['pause']);
});

test("the manual's example is a valid policy", () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/security/approvals.md'), 'utf8');
  const example = parseYaml(/```yaml\n([^`]*)```/.exec(page)?.[1] ?? '', 'the example', contextSchema);
  const { approvals, people } = example as Record<string, unknown>;
  assert.ok(needsSecondPerson(load(approvals, people), destroy('zone03')));
});

test('a user who starts an operation from Slack is not its second person', () => {
  const policy = load({ rules: [everything('alice', 'bob')], secondPerson, slack });
  for (const starter of ['alice', 'slack:UALICE'])
    assert.deepEqual(approversOf(policy, destroy('zone03'), starter), ['bob']);
  assert.deepEqual(approversOf(policy, destroy('zone04'), 'slack:UALICE'), ['alice', 'bob']);
});

for (const [listed, type, expected] of [
  ['EtcdRestore', 'RestoreObjects', true],
  ['NodeRemove', 'NodeReplace', true],
  ['NodeRemove', 'MigrateZone', true],
  ['ApplyServices', 'RollingServiceUpdate', true],
  ['NodeRemove', 'NodeJoin', false],
])
  test(`a second person for ${listed} is ${expected ? 'also' : 'not'} needed for ${type}`, async () => {
    const { activities } = workflowWorkerActivities({ secondPerson: [{ operations: [listed] }] });
    assert.equal(needsSecondPerson(await activities['policy.read'](), { type, zones: ['zone03'] }), expected);
  });

test("a chart's real Secrets are for cluster-admin users, and for users who may apply any manifests alone", async () => {
  const people = { ...PEOPLE, alice: { ...person('alice'), may: 'cluster-admin' } };
  const readers = async (rule, more = {}) => {
    const rules = [everything('carol'), { who: ['alice'], approve: ['*'] }, { who: ['bob'], ...rule }];
    const { activities } = workflowWorkerActivities(load({ rules, slack, ...more }, people), people);
    const policy = await activities['policy.read']();
    return ['alice', 'slack:UALICE', 'bob'].filter((actor) => mayReadSecrets(policy, actor, 'zone03'));
  };
  const administrators = ['alice', 'slack:UALICE'];
  const applies = { start: ['ApplyServices'], approve: ['ApplyServices'] };
  const secondPersonIn = (zone) => ({ secondPerson: [{ operations: ['ApplyServices'], zones: [zone] }] });
  assert.deepEqual(await readers(applies), [...administrators, 'bob']);
  assert.deepEqual(await readers(applies, secondPersonIn('zone04')), [...administrators, 'bob']);
  assert.deepEqual(await readers(applies, secondPersonIn('zone03')), administrators);
  for (const rule of [
    { start: ['*'] },
    { approve: ['*'] },
    { ...applies, zones: ['zone04'] },
    { ...applies, applications: ['shop'] },
  ])
    assert.deepEqual(await readers(rule), administrators, JSON.stringify(rule));
});
