/** Shows that the second IAM evaluator catches wrong decisions, and agrees with ours on every statement of the servers' policies. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { arnsForPolicySimulation } from '../../clients/doctor/permissions.ts';
import { WORKER_ROLES } from '../../domain/aws/worker-roles.ts';
import { controlPlanePolicy } from '../../domain/iam/control-plane-policy.ts';
import { workerPolicy } from '../../domain/iam/worker-policies.ts';
import { logDecision } from '../../sandbox/aws/iam/decision-log.ts';
import { evaluatePolicies } from '../../sandbox/aws/iam/policy.ts';
import { assertEvaluatorsAgree, compareDecisions, logDecisions } from './second-evaluator.ts';

const accountId = '123456789012';
const caller = { accountId, principal: `arn:aws:sts::${accountId}:assumed-role/worker/session` };
const ROLE = `arn:aws:iam::${accountId}:role/target`;
const PROVIDER = `arn:aws:iam::${accountId}:oidc-provider/issuer.example.com/zone01`;
const SUBJECT = 'issuer.example.com/zone01:sub';

const base = logDecisions();
const newLog = (name: string): string => (process.env['ZONEWRIGHT_IAM_LOG'] = `${base}.${name}`);
const allow = (fields: object) => ({ Statement: [{ Effect: 'Allow', ...fields }] });

const READ = { action: 's3:GetObject', resource: 'arn:aws:s3:::store/a', context: {} };
const READER = allow({ Action: 's3:GetObject', Resource: 'arn:aws:s3:::store/a' });
const ASSUME = { action: 'sts:AssumeRole', resource: ROLE, context: {} };
const ASSUMER = allow({ Action: 'sts:AssumeRole', Resource: '*' });
const trusting = (AWS: string) => allow({ Action: 'sts:AssumeRole', Principal: { AWS } });
const webIdentity = (subject: string) => ({
  principal: PROVIDER,
  policies: {
    own: [],
    trust: allow({
      Action: 'sts:AssumeRoleWithWebIdentity',
      Principal: { Federated: PROVIDER },
      Condition: { StringEquals: { [SUBJECT]: 'app' } },
    }),
  },
  request: { action: 'sts:AssumeRoleWithWebIdentity', resource: ROLE, context: { [SUBJECT]: subject } },
});
const guarded = (key: string) => ({
  policies: { own: [allow({ Action: 's3:*', Resource: '*', Condition: { StringEquals: { [key]: 'x' } } })] },
  request: { ...READ, context: { [key]: 'x' } },
});

// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
const CASES = [
  ['an allowed object', true, { policies: { own: [READER] }, request: READ }],
  [
    'another object',
    false,
    { policies: { own: [READER] }, request: { ...READ, resource: 'arn:aws:s3:::store/b' } },
  ],
  ['a boundary', false, { policies: { own: [READER], boundary: ASSUMER }, request: READ }],
  ['a deleted role', false, { policies: { own: [] }, request: READ }],
  ['a global condition key', true, guarded('aws:Ec2InstanceSourceVpc')],
  ['a condition key that the action lacks', false, guarded('s3:prefix')],
  ['a trusted account', true, { policies: { own: [ASSUMER], trust: trusting(accountId) }, request: ASSUME }],
  [
    'a trusted account without a permission',
    false,
    { policies: { own: [], trust: trusting(accountId) }, request: ASSUME },
  ],
  [
    'a trusted role',
    true,
    { policies: { own: [], trust: trusting(`arn:aws:iam::${accountId}:role/worker`) }, request: ASSUME },
  ],
  ['a missing role', false, { policies: { own: [ASSUMER], trust: { Statement: [] } }, request: ASSUME }],
  ['a trusted web identity', true, webIdentity('app')],
  ['another web identity', false, webIdentity('other')],
] as const;

for (const [title, isAllowed, asked] of CASES)
  test(`a planted wrong decision is caught, and the right one passes: ${title}`, async () => {
    const file = newLog(title);
    logDecision({ ...caller, ...asked, decision: isAllowed ? 'allowed' : 'not allowed' });
    await assertEvaluatorsAgree(file, 1);
    logDecision({ ...caller, ...asked, decision: isAllowed ? 'not allowed' : 'allowed' });
    assert.equal((await compareDecisions(file)).differences.length, 1);
  });

const contextMeeting = (Condition: object = {}) =>
  Object.fromEntries(
    Object.entries(Condition).flatMap(([operator, keys]) =>
      Object.entries(keys).flatMap(([key, expected]) => {
        const value = String([expected].flat()[0]);
        return operator === 'Null' && value === 'true' ? [] : [[key, value.replaceAll('*', 'x')]];
      }),
    ),
  );

test("both evaluators agree on each action of the servers' policies", async () => {
  const file = newLog('statements');
  const place = { region: 'us-east-1', accountId, bucket: 'store', domain: 'prod.example.com' };
  for (const policy of [
    controlPlanePolicy(place),
    ...[...WORKER_ROLES, 'zone'].map((role) => workerPolicy(role, place)),
  ])
    for (const { Action, Resource, Condition } of policy.Statement.filter(({ Effect }) => Effect === 'Allow'))
      for (const action of Action)
        for (const resource of arnsForPolicySimulation(action, Resource, place)) {
          const request = { action, resource, context: contextMeeting(Condition) };
          logDecision({
            ...caller,
            policies: { own: [policy] },
            request,
            decision: evaluatePolicies([policy], request),
          });
        }
  await assertEvaluatorsAgree(file, 200);
});
