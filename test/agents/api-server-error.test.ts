/** A real API server with settings that a plan accepts and that it refuses: the join report has its error. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { joinReportQueries } from '../../activities/machine/join-report-queries.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { apiServerSettingsSchema } from '../../domain/zone/spec/component-settings.ts';
import { startCloud } from '../activities/emulator.ts';
import { inActivity } from '../activities/run-handler.ts';
import { REGION } from '../sandbox/aws-proxy-fixture.ts';
import { deadlineMs } from '../waiting.ts';
import { openDirector } from './director-fixture.ts';

const PRIVATE_IP = '172.16.0.70';
const MISTAKES = [
  [{ 'feature-gates': ['Nonsense=true'] }, /unrecognized feature gate: Nonsense/],
  [{ 'token-auth-file': '/nowhere/tokens.csv' }, /\/nowhere\/tokens\.csv: no such file/],
];

if (process.env['ZONEWRIGHT_TEST_INSIDE'] === undefined) {
  test('a director reports why its API server does not start', { timeout: deadlineMs(280) }, () => {
    const inside = `ip link set lo up && ip addr add ${PRIVATE_IP}/32 dev lo && exec "$0" --test --test-force-exit "$1"`;
    const { status, stdout } = spawnSync(
      'unshare',
      ['--net', 'sh', '-c', inside, process.execPath, import.meta.filename],
      {
        env: { ...process.env, ZONEWRIGHT_TEST_INSIDE: '1', NODE_TEST_CONTEXT: undefined },
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stdout);
    assert.match(stdout, /pass 2/);
  });
} else {
  for (const [apiServer, error] of MISTAKES)
    test(`with ${JSON.stringify(apiServer)}`, async (t) => {
      const cloud = await startCloud();
      t.after(() => cloud.stop());
      const director = await openDirector(PRIVATE_IP, {
        apiServer: apiServerSettingsSchema.parse(apiServer),
      });
      t.after(() => director.stop());
      await assert.rejects(director.join(deadlineMs(20)), /did not become healthy/);

      const bucket = 'reports';
      await cloud.clients.s3.send(
        new CreateBucketCommand({
          Bucket: bucket,
          CreateBucketConfiguration: { LocationConstraint: REGION },
        }),
      );
      const machine = { roleId: 'AROA', instanceId: 'i-1', storePrefix: '' };
      const read = () =>
        inActivity(() => joinReportQueries(cloud.clients, { bucket })['machine.report'](machine));
      const upload = (text) =>
        writeObjectText(cloud.clients, bucket, zoneStoreKeysOfMachine('AROA:i-1', '').phase, text);
      assert.deepEqual(await read(), { isReady: false });
      const report = director.store.objects.get(director.store.keys.phase);
      await upload(report);
      const { isReady, detail } = await read();
      assert.equal(isReady, false);
      assert.match(detail, new RegExp(`^kube-apiserver exits with: .*${error.source}`));
      await upload(JSON.stringify({ ...JSON.parse(report), phase: 'ready', detail: undefined }));
      assert.deepEqual(await read(), { isReady: true });
    });
}
