/** The loop that keeps the bucket's copies of the schedules, against a real Temporal server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { readSchedule } from '../../activities/cloud/store/schedules.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import { scheduleKey, scheduleOptions, storedScheduleSchema } from '../../domain/schedules.ts';
import { ScheduleCopies } from '../../workers/schedule-copies.ts';
import { eventually } from '../waiting.ts';
import { openStore } from '../workflows/lock-harness.ts';
import { realServer } from '../workflows/toy-runtime.ts';

test('the copies follow the buttons, but no state that may be older than they are', async (t) => {
  const { cloud, bucket } = await openStore();
  const server = await realServer();
  const ended = new AbortController();
  t.after(async () => {
    ended.abort();
    await Promise.all([cloud.stop(), server.teardown()]);
  });
  const { s3 } = cloud.clients;
  const { schedule: schedules } = server.client;
  const { signal } = ended;
  const nameOf = (id) => ({ bucket, key: scheduleKey(id) });
  async function add(id, inTemporal, inCopy = {}) {
    const common = storedScheduleSchema.parse({
      format: 1,
      id,
      type: 'None',
      zone: id,
      everyMs: HOUR,
      input: {},
    });
    await putObject(s3, nameOf(id), JSON.stringify({ ...common, ...inCopy }), undefined, { signal });
    if (inTemporal) await schedules.create(scheduleOptions({ ...common, ...inTemporal }));
  }
  for (const id of ['moved', 'paused', 'deleted', 'edited']) await add(id, {});
  await add('lost', undefined);
  await add('restored', { paused: true, everyMs: DAY });
  await add('resumed', {}, { paused: true });
  await schedules.getHandle('moved').delete();
  await sleep(1_100);

  void new ScheduleCopies(s3, server.client, bucket).run(signal);
  // The loop takes the copies in the order of their ids, so it has then seen those that change next.
  await eventually(async () =>
    assert.equal((await readSchedule(s3, nameOf('resumed'), signal)).paused, false),
  );
  await schedules.getHandle('paused').pause();
  await schedules.getHandle('deleted').delete();
  const edit = (old) => ({
    ...old,
    spec: { intervals: [{ every: DAY }] },
    action: { ...old.action, args: [{ a: 1 }] },
  });
  await schedules.getHandle('edited').update(edit);
  const usual = [false, HOUR, {}];
  const wanted = {
    moved: usual,
    lost: usual,
    restored: usual,
    paused: [true, HOUR, {}],
    edited: [false, DAY, {}],
  };
  await eventually(async () => {
    for (const id of [...Object.keys(wanted), 'deleted']) {
      const copy = await readSchedule(s3, nameOf(id), signal);
      assert.deepEqual(copy && [copy.paused, copy.everyMs, copy.input], wanted[id], id);
    }
  });
});
