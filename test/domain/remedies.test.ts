import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withRemedy } from '../../domain/failures/remedies.ts';

for (const [code, message, remedy] of [
  ['InvalidParameterCombination', 'The specified instance type is not eligible for Free Tier.', /paid plan/],
  [
    'OperationNotPermittedException',
    'This AWS account currently does not support creating load balancers.',
    /AWS Support/,
  ],
  ['OperationNotPermitted', "The instance 'i-1' may not be terminated.", /protection/],
  ['InvalidParameterCombination', 'Two parameters do not go together', /together$/],
] as const)
  test(`the AWS error "${message}" gets the matching remedy, if there is one`, () =>
    assert.match(withRemedy(message, code), remedy));
