import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ebsSettingsOf } from '../../activities/cloud/aws/volumes.ts';

test('a volume without a type is gp3, as the plan prices it, and not the gp2 that EC2 would choose', () => {
  assert.equal(ebsSettingsOf(true, {}).VolumeType, 'gp3');
  assert.equal(ebsSettingsOf(true, { iops: 6_000, throughput: 250 }).VolumeType, 'gp3');
  assert.equal(ebsSettingsOf(true, { type: 'io2', iops: 6_000 }).VolumeType, 'io2');
});
