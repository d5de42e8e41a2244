import { MockActivityEnvironment } from '@temporalio/testing';
import { EC2Client } from '@aws-sdk/client-ec2';
import { S3Client } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { spotQueries } from '../../activities/machine/spot-queries.ts';

test('the spot watch sends 180 heartbeats an hour, as the manual calculates', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const ec2 = new EC2Client({ region: 'us-east-1' });
  const s3 = new S3Client({ region: 'us-east-1' });
  const asked = Promise.withResolvers<void>();
  const reply = Promise.withResolvers<never>();
  t.mock.method(ec2, 'send', () => (asked.resolve(), reply.promise));
  const env = new MockActivityEnvironment();
  let heartbeats = 0;
  env.on('heartbeat', () => heartbeats++);
  const watch = spotQueries({ ec2, s3 }, { bucket: 'store', pollMs: 2_000 })['spot.watch'];
  const running = env.run(watch, { zone: 'zone03', known: [], limitMs: 3_600_000 });
  await asked.promise;
  for (let second = 0; second < 3_600; second++) t.mock.timers.tick(1_000);
  reply.reject(new Error('the test is over'));
  await assert.rejects(running, /the test is over/);
  assert.equal(heartbeats, 180);
});
