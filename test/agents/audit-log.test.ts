/** The upload of a director's audit log, across rotations and failures. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { uploadNewAuditEvents } from '../../agents/audit-log/upload.ts';
import { AUDIT_LOG_FOLDER } from '../../domain/machines/audit-log.ts';
import { TEXTFILE_METRICS_DIR } from '../../domain/machines/monitoring.ts';
import { machineConfig, makeRoot } from './machine-fixture.ts';

const eventOf = (id: number): string => `${JSON.stringify({ auditID: id, padding: 'x'.repeat(200) })}\n`;
const eventsOf = (...ids: number[]): string => ids.map(eventOf).join('');

function openLog(t: TestContext) {
  const { files, remove } = makeRoot(machineConfig('director'));
  t.after(remove);
  const path = (name: string): string => files.at(`${AUDIT_LOG_FOLDER}/${name}.log`);
  mkdirSync(files.at(AUDIT_LOG_FOLDER), { recursive: true });
  return {
    metric: () => files.read(`${TEXTFILE_METRICS_DIR}/audit-log.prom`) ?? '',
    append: (text: string) => appendFileSync(path('audit'), text),
    rotate: (second: number) => renameSync(path('audit'), path(`audit-2026-01-01T00-00-0${second}.000`)),
    deleteRotated: (second: number) => rmSync(path(`audit-2026-01-01T00-00-0${second}.000`)),
    /** Returns the uploaded chunks. Each has room for two events. */
    async upload(failAfter = Infinity): Promise<string[]> {
      const chunks: string[] = [];
      const put = async (chunk: Buffer): Promise<void> => {
        if (chunks.length >= failAfter) throw new Error('S3 is down');
        chunks.push(gunzipSync(chunk).toString());
      };
      await uploadNewAuditEvents(files, put, 500);
      return chunks;
    },
  };
}

test('each event is uploaded once, and only when its line is complete', async (t) => {
  const log = openLog(t);
  assert.deepEqual(await log.upload(), []);
  log.append(eventsOf(1, 2, 3) + eventOf(4).slice(0, 50));
  assert.deepEqual(await log.upload(), [eventsOf(1, 2), eventsOf(3)]);
  assert.deepEqual(await log.upload(), []);
  log.append(eventOf(4).slice(50));
  assert.deepEqual(await log.upload(), [eventsOf(4)]);
});

test('rotated files are finished first, oldest first', async (t) => {
  const log = openLog(t);
  log.append(eventsOf(1));
  await log.upload();
  for (const id of [2, 3]) {
    log.append(eventsOf(id));
    log.rotate(id);
  }
  log.append(eventsOf(4));
  assert.deepEqual(await log.upload(), [eventsOf(2), eventsOf(3), eventsOf(4)]);
  assert.deepEqual(await log.upload(), []);
});

test('after a failure the upload continues, even if the API server has deleted the file that it had reached', async (t) => {
  const log = openLog(t);
  log.append(eventsOf(1, 2, 3));
  await assert.rejects(log.upload(1), /S3 is down/);
  assert.deepEqual(await log.upload(), [eventsOf(3)]);
  log.rotate(1);
  log.append(eventsOf(4));
  log.deleteRotated(1);
  assert.deepEqual(await log.upload(), [eventsOf(4)]);
});

test('a line that is longer than a chunk does not block the events after it', async (t) => {
  const log = openLog(t);
  const text = `${'x'.repeat(700)}\n${eventsOf(1)}`;
  log.append(text);
  assert.equal((await log.upload()).join(''), text);
});

test('the metric stands still while uploads fail, also from the first attempt', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 100_000 });
  const log = openLog(t);
  const metricAfter = async (failAfter?: number): Promise<string> => {
    await log.upload(failAfter).catch(() => undefined);
    t.mock.timers.tick(30_000);
    return log.metric();
  };
  log.append(eventsOf(1, 2, 3));
  assert.deepEqual(
    [await metricAfter(0), await metricAfter(1), await metricAfter(), await metricAfter(0)],
    [100, 100, 160, 190].map((seconds) => `zonewright_audit_log_uploaded_timestamp_seconds ${seconds}\n`),
  );
});
