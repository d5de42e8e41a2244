import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EC2Client } from '@aws-sdk/client-ec2';
import { ec2Principal, awsDnsSuffix } from '../../domain/aws/partitions.ts';

const REGIONS = [
  'eu-central-1',
  'cn-north-1',
  'eusc-de-east-1',
  'us-gov-west-1',
  'us-iso-east-1',
  'us-isob-east-1',
  'eu-isoe-west-1',
  'us-isof-south-1',
];

test('endpoint suffixes match those of the AWS SDK in every partition', () => {
  for (const Region of REGIONS) {
    const { url } = new EC2Client({ region: Region }).config.endpointProvider({
      Region,
      UseFIPS: false,
      UseDualStack: false,
    });
    assert.equal(`ec2.${Region}.${awsDnsSuffix(Region)}`, url.hostname);
  }
});

test("EC2's service principal differs only in China", () => {
  assert.deepEqual(['eu-central-1', 'eusc-de-east-1', 'cn-north-1'].map(ec2Principal), [
    'ec2.amazonaws.com',
    'ec2.amazonaws.com',
    'ec2.amazonaws.com.cn',
  ]);
});
