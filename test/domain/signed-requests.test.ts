/** What a signed request is valid for, and when two identities could be one person: see docs/security/approvals.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { personWithArn } from '../../domain/access.ts';
import { expiryOfSpentProof, spentProofKey } from '../../domain/approvals/proof-store.ts';
import { claimProblem, controlSubject, proofSchema, startSubject } from '../../domain/approvals/proof.ts';
import {
  isSameUser,
  letsCallerChooseSessionName,
  rolesThatCouldImpersonate,
} from '../../domain/approvals/same-person.ts';
import { MINUTE } from '../../domain/durations.ts';

const RUN = { workflowId: 'destroy-zone01', run: '1', type: 'DestroyZone' };
const EXPECTED = {
  environment: 'prod',
  ...controlSubject(RUN, 'decide', { question: 'q', choice: 'approve' }),
};
const CLAIM = { ...EXPECTED, nonce: 'a'.repeat(32), expiresAt: '2026-01-01T00:00:00.000Z' };
const EXPIRY = Date.parse(CLAIM.expiresAt);

test('a signature serves only the message for which it was made', () => {
  for (const field of 'environment workflowId run type action question choice plan slackUser digest'.split(
    ' ',
  ))
    assert.match(
      claimProblem({ ...CLAIM, [field]: 'other' }, EXPECTED, EXPIRY - 1),
      /signed for another/,
      field,
    );
});

test('a signature is valid until its expiry, and for no longer than the 15 minutes of STS', () => {
  for (const leftMs of [1, 15 * MINUTE])
    assert.equal(claimProblem(CLAIM, EXPECTED, EXPIRY - leftMs), undefined);
  assert.match(claimProblem(CLAIM, EXPECTED, EXPIRY), /expired/);
  assert.match(claimProblem(CLAIM, EXPECTED, EXPIRY - 15 * MINUTE - 1), /too long/);
});

test('a start and every control can be signed', () => {
  for (const action of ['start', 'pause', 'resume', 'abort', 'decide'])
    assert.ok(proofSchema.shape.claim.safeParse({ ...CLAIM, action }).success, action);
});

test('a signed start names its plan and its Slack user, if they are strings', () => {
  const named = (approvedPlan, actor) => {
    const { plan, slackUser } = startSubject(RUN, { approvedPlan, actor });
    return [plan, slackUser];
  };
  assert.deepEqual(named('hash', 'slack:U1'), ['hash', 'U1']);
  assert.deepEqual(named(['hash'], ['slack:U1']), [undefined, undefined]);
});

test('only the marker of a used signature expires', () => {
  assert.equal(expiryOfSpentProof(spentProofKey(CLAIM)), EXPIRY);
  assert.equal(expiryOfSpentProof('approvals/other/1.json'), Number.NaN);
});

const user = (name) => `arn:aws:iam::123456789012:user/${name}`;
const session = (name) => `arn:aws:sts::123456789012:assumed-role/team/${name}`;

test('a person is found by their exact ARN', () => {
  const people = {
    alice: { aws: user('alice'), may: 'cluster-admin' },
    bob: { aws: user('bob'), may: 'view' },
  };
  assert.deepEqual(personWithArn(people, user('bob')), { person: 'bob', may: 'view' });
  assert.equal(personWithArn(people, user('bobby')), undefined);
});

test('an IAM user and a session with that name are one person, but two IAM users are two', () => {
  assert.ok(isSameUser(user('alice'), session('alice')) && isSameUser(session('alice'), user('alice')));
  assert.ok(!isSameUser(user('alice'), user('alice').replace('1234', '4321')));
});

test('a caller chooses the session name, unless the trust policy, SAML or an AWS service sets it', () => {
  const chooses = (...statements) =>
    letsCallerChooseSessionName(
      JSON.stringify({
        Statement: statements.map((one) => ({
          Effect: 'Allow',
          Action: 'sts:AssumeRole',
          Principal: { AWS: 'root' },
          ...one,
        })),
      }),
    );
  const named = (name, sub = 'main') => ({ Condition: { StringLike: { sub, 'sts:RoleSessionName': name } } });
  for (const one of [
    {},
    { Action: 'sts:*' },
    { Action: ['sts:TagSession', 'sts:AssumeRoleWithWebIdentity'] },
    named('team-*'),
    named(['a', 'b']),
  ])
    assert.ok(chooses(one), JSON.stringify(one));
  for (const one of [
    { Effect: 'Deny' },
    { Action: 'sts:AssumeRoleWithSAML' },
    { Principal: { Service: 'ec2.amazonaws.com' } },
    named('a'),
  ])
    assert.ok(!chooses(one), JSON.stringify(one));
  assert.ok(!chooses(named('push'), named('pull_request', 'pull')));
});

test("IAM users cannot sign for each other, but any bot's role can sign for a Slack user", () => {
  const identities = { alice: user('alice'), bob: user('bob'), carol: session('carol'), bot: session('bot') };
  const policy = { identities, slack: { bots: ['bob', 'bot'] } };
  assert.deepEqual(rolesThatCouldImpersonate(policy, 'alice', 'bob'), []);
  assert.deepEqual(rolesThatCouldImpersonate(policy, 'carol', 'slack:U1'), ['123456789012/team']);
});
