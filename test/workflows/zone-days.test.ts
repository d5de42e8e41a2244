/**
 * Plays days of zones with faults that overlap, and no user who answers. `zone-days/judge.ts` has the rules.
 * To see what has happened in one story, set ZONEWRIGHT_STORY to its number.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawPoints, isExhaustive } from '../sampling.ts';
import { play } from './zone-days/days.ts';
import { drawStory } from './zone-days/story.ts';

const STORIES = 1_000;
const chosen = process.env['ZONEWRIGHT_STORY'];
const numbers = chosen ? [Number(chosen)] : drawPoints('zone days', isExhaustive ? STORIES : 6, 1, STORIES);

async function assertHolds(story) {
  const played = await play(story);
  assert.deepEqual(played.problems, [], [...played.problems, ...played.timeline].join('\n'));
  return { ...played, count: (pattern) => played.timeline.filter((line) => pattern.test(line)).length };
}

/** Each of these has found a fault of its own in the watch or in the lock. */
const TELLING = chosen || isExhaustive ? [] : [76, 83, 226, 389, 536, 555, 782, 819, 879];

for (const number of new Set([...numbers, ...TELLING]))
  test(`story ${number} keeps the rules`, async () => {
    const { timeline } = await assertHolds(drawStory(number));
    if (chosen) console.log(timeline.join('\n'));
  });

// The rules do not say which step repairs a zone, or what becomes of a user's operation. These stories do.

const SMALL = { borders: 1, directors: 1, workers: 1, hasEtcdVolume: true, pool: 'plain', selfReplace: {} };
const fault = (machine, kind, at = 5, more = {}) => ({ machine, kind, at, lasts: Infinity, ...more });
const story = (zone, faults, operation) =>
  assertHolds({
    seed: 0,
    zone: { ...SMALL, ...zone },
    episodes: [{ operation: { kind: operation, at: 1 }, faults }],
  });

for (const machine of ['border-0', 'director-0', 'worker-0'])
  for (const kind of ['hangs', 'breaks'])
    test(`a soak ends well after the only ${machine} ${kind}, and only a broken machine is deleted`, async () => {
      const { outcomes, count } = await story({}, [fault(machine, kind)], 'soak');
      assert.equal(outcomes.get('roll-web-0'), 'is done');
      assert.equal(count(/ deletes /), kind === 'breaks' ? 1 : 0);
    });

test('an update goes on after the repair of the border has passed it', async () => {
  const { outcomes, count } = await story({ workers: 3 }, [fault('border-0', 'breaks', 2)], 'running update');
  assert.equal(outcomes.get('update-zone03'), 'is done');
  assert.equal(count(/ deletes worker-/), 3);
});

test('the only border is not deleted while EC2 has no capacity, and its failures are notified once an hour', async () => {
  const { count } = await story({}, [fault('border-0', 'hangs'), { kind: 'no capacity', at: 4, lasts: 170 }]);
  assert.equal(count(/ deletes /), 0);
  assert.ok(count(/ fails: Insufficient/) > 30);
  assert.ok(count(/notifies: NodeReplace of zone03 has ended/) <= 5);
});

test('a node with data is restarted, then asked about, and the question is withdrawn once the node is back', async () => {
  const cutOff = { kind: 'a lost availability zone', at: 5, lasts: 30, place: 1 };
  const { count } = await story({ workers: 6, holdsData: true }, [fault('worker-0', 'breaks', 5), cutOff]);
  assert.ok(count(/replace-zone03-worker-0 begins a restart/) > 0);
  assert.ok(count(/asks: .*only copy of host path \/srv\/registry/) > 0);
  assert.equal(count(/ deletes worker-0/), 0);
  assert.ok(
    count(/replace-zone03-worker-[14] fails: Aborted.*no longer needs it/) + count(/starts worker-[14]/) > 0,
  );
});

test('a replacement without capacity in its availability zone moves to another', async () => {
  const { timeline } = await story({ workers: 3 }, [
    { kind: 'a lost availability zone', at: 5, lasts: 120, place: 2 },
    fault('worker-2', 'is lost'),
  ]);
  const lineOf = (pattern) => timeline.findIndex((line) => pattern.test(line));
  assert.ok(lineOf(/deletes worker-2/) < lineOf(/over: a lost availability zone/));
});

for (const [window, hour] of [
  [undefined, 24],
  ['daily 02:00-06:00', 17],
])
  test(`a retirement is announced at once, and carried out ${window ? 'in the window' : 'on its last day'}`, async () => {
    const { timeline, count } = await story({ selfReplace: { window } }, [
      fault('border-0', 'is to be retired', 1, { days: 2 }),
    ]);
    const minuteOf = (pattern) => Number.parseFloat(timeline.find((line) => pattern.test(line)));
    assert.ok(minuteOf(/notifies: .*EC2 retires border-0/) <= 3);
    assert.equal(Math.floor(minuteOf(/ stops border-0/) / 60), hour);
    assert.equal(count(/ deletes /), 0);
  });

test('retirements leave the daily limit to repairs', async () => {
  const retired = ['worker-0', 'worker-1', 'director-0'].map((one) =>
    fault(one, 'is to be retired', 1, { days: 0.5 }),
  );
  const { count } = await story({ workers: 2 }, [...retired, fault('border-0', 'is lost', 60)]);
  assert.equal(count(/asks:|\*\* EC2 retires/), 0);
  assert.equal(count(/ launches border-0/), 1);
});

test('a retirement that has failed does not delay the repair of its machine', async () => {
  const shortage = { kind: 'no capacity', at: 5, lasts: 9 };
  const { count } = await story({}, [shortage, fault('worker-0', 'is to be retired', 6, { days: 0.02 })]);
  assert.equal(count(/ starts worker-0/), 1);
});

test('nodes that a wide outage has left stopped are started as soon as EC2 has capacity', async () => {
  const hung = [0, 1, 2, 3].map((nth) => fault(`worker-${nth}`, 'hangs'));
  const { timeline } = await story({ workers: 6 }, [{ kind: 'no capacity', at: 4, lasts: 30 }, ...hung]);
  const minutes = timeline.filter((line) => / (starts|launches) worker/.test(line)).map(Number.parseFloat);
  assert.ok(minutes.length === 4 && minutes[0] < 40, timeline.join('\n'));
});

test('beyond the daily limit, a needed node without capacity is asked about, and started once that works', async () => {
  const shortage = { kind: 'no capacity', at: 29, lasts: 40 };
  const faults = [fault('border-0', 'is lost'), shortage, fault('worker-0', 'is stopped', 30)];
  const { timeline, count } = await story({ selfReplace: { most: 1 } }, faults);
  assert.ok(count(/asks: .*replaced within a day/) > 0);
  assert.ok(
    Number.parseFloat(timeline.find((line) => / starts worker-0/.test(line))) < 85,
    timeline.join('\n'),
  );
});

test('a border that hangs soon after its retirement is restarted, and not deleted', async () => {
  const retired = fault('border-0', 'is to be retired', 1, { days: 0.5 });
  const { count } = await story({}, [
    retired,
    fault('border-0', 'hangs', 15),
    fault('director-0', 'is lost', 15),
    { kind: 'no capacity', at: 14, lasts: 12 },
  ]);
  assert.equal(count(/ deletes border-0/), 0);
  assert.equal(count(/ starts border-0/), 2);
});
