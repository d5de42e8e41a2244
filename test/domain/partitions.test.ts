import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ec2Principal } from '../../domain/aws/partitions.ts';

test("EC2's service principal differs only in China", () => {
  assert.deepEqual(['eu-central-1', 'eusc-de-east-1', 'cn-north-1'].map(ec2Principal), [
    'ec2.amazonaws.com',
    'ec2.amazonaws.com',
    'ec2.amazonaws.com.cn',
  ]);
});
