/** What the Slack bot's policy allows, according to docs/control-plane/slack.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasPermission, isListedInPolicy, policySchema } from '../../../clients/slack/policy.ts';
import { OPERATION_TYPE_NAMES } from '../../../domain/approvals/scope.ts';

const ALICE = { user: 'UALICE', groups: new Set(['SOPS']) };
const policyWith = (rule) =>
  policySchema.parse({ channel: 'C1', rules: [{ users: ['UBOB'], start: ['*'] }, rule] });
function allowed(rule, permission) {
  const policy = policyWith({ users: ['UALICE'], ...rule });
  return OPERATION_TYPE_NAMES.filter((type) => hasPermission(policy, ALICE, permission, type));
}

test('"*" starts the destructive types only with allowDestructive', () => {
  const covered = allowed({ start: ['*'] }, 'start');
  assert.equal(
    OPERATION_TYPE_NAMES.filter((type) => !covered.includes(type)).join(' '),
    'AdoptZone ApplyServices CleanUp DestroyZone EtcdRestore MaintainEtcd MigrateZone NodeRoll RestoreObjects RotateKeys UpdateZone WipeZone',
  );
  assert.deepEqual(allowed({ start: ['*'], allowDestructive: true }, 'start'), OPERATION_TYPE_NAMES);
});

test('starting, destructive options and deciding are separate permissions', () => {
  const rule = { start: ['DestroyZone'], decide: ['NodeJoin'] };
  assert.deepEqual(allowed(rule, 'start'), ['DestroyZone']);
  assert.deepEqual(allowed(rule, 'start-destructive'), []);
  assert.deepEqual(allowed({ ...rule, allowDestructive: true }, 'start-destructive'), ['DestroyZone']);
  assert.deepEqual(allowed(rule, 'decide'), ['NodeJoin']);
  assert.deepEqual(allowed({ decide: ['*'] }, 'decide'), OPERATION_TYPE_NAMES);
});

test('a rule applies to its users and to the members of any of its groups', () => {
  for (const [who, applies] of [
    [{ users: ['UALICE'] }, true],
    [{ groups: ['SDEV', 'SOPS'] }, true],
    [{ groups: ['SDEV'] }, false],
  ]) {
    const policy = policyWith({ ...who, start: ['*'] });
    assert.deepEqual(
      [isListedInPolicy(policy, ALICE), hasPermission(policy, ALICE, 'start', 'NodeJoin')],
      [applies, applies],
    );
  }
});
