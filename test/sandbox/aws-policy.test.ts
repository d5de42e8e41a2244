import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluatePolicies, type PolicyStatement, type PolicyDecision } from '../../sandbox/aws/iam/policy.ts';
import { decideByText } from './second-evaluator.ts';

const bucket = 'arn:aws:s3:::store';
const userId = 'AROAEXAMPLE:i-0123456789abcdef0';

interface Row {
  readonly title: string;
  readonly statements: readonly PolicyStatement[];
  readonly action?: string;
  readonly resource?: string;
  readonly context?: Record<string, string | string[]>;
  readonly expected: PolicyDecision;
}

const own: PolicyStatement = {
  Effect: 'Allow',
  Action: ['s3:PutObject', 's3:GetObject'],
  Resource: `${bucket}/machines/\${aws:userid}/*`,
};
const listOwn: PolicyStatement = {
  Effect: 'Allow',
  Action: 's3:ListBucket',
  Resource: bucket,
  Condition: { StringLike: { 's3:prefix': ['machines/${aws:userid}/*'] } },
};
const all: PolicyStatement = { Effect: 'Allow', Action: '*', Resource: '*' };
const conditional = (operator: string, key: string, value: string | string[]): PolicyStatement => ({
  ...all,
  Condition: { [operator]: { [key]: value } },
});

// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
const ROWS: readonly Row[] = [
  { title: 'nothing is allowed by default', statements: [], expected: 'not allowed' },
  {
    title: 'a policy variable allows the caller’s own prefix',
    statements: [own],
    resource: `${bucket}/machines/${userId}/csr`,
    expected: 'allowed',
  },
  {
    title: 'another machine’s prefix is not allowed',
    statements: [own],
    resource: `${bucket}/machines/AROAEXAMPLE:i-other/csr`,
    expected: 'not allowed',
  },
  {
    title: 'an unlisted action is not allowed',
    statements: [own],
    action: 's3:DeleteObject',
    resource: `${bucket}/machines/${userId}/csr`,
    expected: 'not allowed',
  },
  {
    title: 'a wildcard in a variable’s value is matched literally',
    statements: [own],
    context: { 'aws:userid': '*' },
    resource: `${bucket}/machines/any/csr`,
    expected: 'not allowed',
  },
  {
    title: 'an unknown variable matches nothing',
    statements: [{ ...all, Resource: `${bucket}/\${aws:PrincipalTag/team}/*` }],
    resource: `${bucket}//x`,
    expected: 'not allowed',
  },
  {
    title: 'a missing variable uses its default value',
    statements: [{ ...all, Resource: `${bucket}/\${aws:PrincipalTag/team, 'none'}/*` }],
    resource: `${bucket}/none/x`,
    expected: 'allowed',
  },
  {
    title: 'actions are case-insensitive',
    statements: [{ ...all, Action: 'S3:putobject' }],
    expected: 'allowed',
  },
  { title: 'an action pattern matches', statements: [{ ...all, Action: 's3:Put*' }], expected: 'allowed' },
  {
    title: 'an explicit deny wins',
    statements: [all, { ...all, Effect: 'Deny', Action: 's3:PutObject' }],
    expected: 'denied',
  },
  {
    title: 'NotAction excludes the listed actions',
    statements: [{ Effect: 'Allow', NotAction: 's3:*', Resource: '*' }],
    expected: 'not allowed',
  },
  {
    title: 'NotResource matches all other resources',
    statements: [{ Effect: 'Deny', Action: '*', NotResource: `${bucket}/a/*` }, all],
    resource: `${bucket}/b/x`,
    expected: 'denied',
  },
  {
    title: 'listing the caller’s own prefix is allowed',
    statements: [listOwn],
    action: 's3:ListBucket',
    resource: bucket,
    context: { 's3:prefix': `machines/${userId}/` },
    expected: 'allowed',
  },
  {
    title: 'listing the whole bucket is not allowed',
    statements: [listOwn],
    action: 's3:ListBucket',
    resource: bucket,
    context: { 's3:prefix': '' },
    expected: 'not allowed',
  },
  {
    title: 'StringEquals fails if the key is missing',
    statements: [conditional('StringEquals', 'aws:RequestTag/zone', 'a')],
    expected: 'not allowed',
  },
  {
    title: 'StringEqualsIfExists matches if the key is missing',
    statements: [conditional('StringEqualsIfExists', 'aws:RequestTag/zone', 'a')],
    expected: 'allowed',
  },
  {
    title: 'StringNotEquals matches if the key is missing',
    statements: [conditional('StringNotEquals', 'aws:RequestTag/zone', 'a')],
    expected: 'allowed',
  },
  {
    title: 'Null checks whether the key is missing',
    statements: [conditional('Null', 'aws:RequestTag/zone', 'true')],
    expected: 'allowed',
  },
  {
    title: 'ForAllValues matches if every value matches',
    statements: [conditional('ForAllValues:StringEquals', 'aws:TagKeys', ['zone', 'name'])],
    context: { 'aws:TagKeys': ['zone'] },
    expected: 'allowed',
  },
  {
    title: 'ForAllValues fails if one value does not match',
    statements: [conditional('ForAllValues:StringEquals', 'aws:TagKeys', ['zone'])],
    context: { 'aws:TagKeys': ['zone', 'other'] },
    expected: 'not allowed',
  },
  {
    title: 'ForAnyValue matches if one value matches',
    statements: [conditional('ForAnyValue:StringEquals', 'aws:TagKeys', ['zone'])],
    context: { 'aws:TagKeys': ['zone', 'other'] },
    expected: 'allowed',
  },
  {
    title: 'IpAddress matches an address in the range',
    statements: [conditional('IpAddress', 'aws:SourceIp', '10.0.0.0/8')],
    context: { 'aws:SourceIp': '10.1.2.3' },
    expected: 'allowed',
  },
  {
    title: 'NotIpAddress fails for an address in the range',
    statements: [conditional('NotIpAddress', 'aws:SourceIp', '10.0.0.0/8')],
    context: { 'aws:SourceIp': '10.1.2.3' },
    expected: 'not allowed',
  },
  {
    title: 'Bool fails if the value differs',
    statements: [conditional('Bool', 'aws:SecureTransport', 'true')],
    context: { 'aws:SecureTransport': 'false' },
    expected: 'not allowed',
  },
  {
    title: 'ArnLike supports wildcards',
    statements: [conditional('ArnLike', 'aws:PrincipalArn', 'arn:aws:iam::*:role/border-*')],
    context: { 'aws:PrincipalArn': 'arn:aws:iam::1:role/border-a' },
    expected: 'allowed',
  },
  {
    title: 'an unknown operator never matches',
    statements: [conditional('StringResembles', 'aws:userid', userId)],
    expected: 'not allowed',
  },
  {
    title: 'BinaryEquals compares base64 texts',
    statements: [conditional('BinaryEquals', 'test:bytes', 'AQID')],
    context: { 'test:bytes': 'AQID' },
    expected: 'allowed',
  },
];

for (const {
  title,
  statements,
  action = 's3:PutObject',
  resource = `${bucket}/x`,
  context,
  expected,
} of ROWS) {
  test(title, () => {
    const request = { action, resource, context: { 'aws:userid': userId, ...context } };
    assert.equal(evaluatePolicies([{ Statement: statements }], request), expected);
    const caller = { accountId: '123456789012', principal: 'arn:aws:iam::123456789012:role/worker' };
    const policies = { own: [{ Statement: statements }] };
    assert.equal(
      decideByText({ ...caller, policies, request, decision: expected }),
      expected,
      'the second evaluator',
    );
  });
}
