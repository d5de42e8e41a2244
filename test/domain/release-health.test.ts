import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countBetween } from '../../activities/routes/client-counts.ts';
import { nodeCountsOf, routeThroughNodes } from '../../activities/routes/node-clients.ts';
import { RequestCounter } from '../../agents/router/request-counts.ts';
import { instanceWeights } from '../../domain/discovery/traffic.ts';
import { errorRateProblem } from '../../domain/services/health/error-rates.ts';
import { compareInstances } from '../../domain/services/health/instance-changes.ts';
import { instanceNumbers } from '../../domain/services/state/instances.ts';

const count = (text) => ({ failed: Number(text.split('/')[0]), requests: Number(text.split('/')[1]) });

for (const [when, earlier, old, next, isRefused] of [
  ['there is no traffic', '0/0', '0/0', '0/0', false],
  ['a few requests fail', '0/9000', '0/100', '4/4', false],
  ['the old version fails as many', '200/1000', '20/100', '230/1000', false],
  ['an outage began just before the roll', '100/6000', '100/100', '500/500', false],
  ['the rise is below the threshold', '0/900000', '0/1000', '1500/100000', false],
  ['some fail, and the old rate is unknown', '0/0', '0/0', '100/1000', false],
  ['all fail, and the old rate is unknown', '0/0', '0/0', '20/20', true],
  ['all of little traffic fails', '0/60', '0/3', '8/8', true],
  ['the rate rises from 2% to 10%', '120/6000', '2/100', '100/1000', true],
])
  test(`a release is ${isRefused ? 'refused' : 'accepted'} if ${when}`, () => {
    const counts = { earlier: count(earlier), old: count(old), next: count(next) };
    assert.equal(errorRateProblem([counts], 2, true) !== undefined, isRefused);
  });

test('a worker node that dies takes neither requests nor failures from the counts of the others', () => {
  const web = { service: 'web', countAs: 'roll', threshold: 2 };
  const report = (next) => ({
    counts: { roll: { earlier: count('0/500'), old: count('0/0'), next: count(next) } },
  });
  const read = (nodes) => nodeCountsOf(new Map(Object.entries(nodes)), [web]);
  const first = read({ staying: report('0/100'), dying: report('900/1000') });
  assert.deepEqual(
    countBetween(first, read({ staying: report('300/500') }), routeThroughNodes(web).backends[0]),
    { ...count('300/400'), rejected: 0 },
  );
});

test("a worker node's router that restarts has counted only requests since the first reading", () => {
  const web = { service: 'web', countAs: 'roll', threshold: 2 };
  const read = (startedAt, next) => {
    const roll = { earlier: count('0/500'), old: count('0/0'), next: count(next) };
    return nodeCountsOf(new Map([['node', { counts: { roll }, startedAt }]]), [web]);
  };
  assert.deepEqual(
    countBetween(read(1, '900/1000'), read(2, '300/500'), routeThroughNodes(web).backends[0]),
    { ...count('300/500'), rejected: 0 },
  );
});

test('weights give the new instances their percentage, within what HAProxy accepts', () => {
  for (const old of [1, 3, 20, 500])
    for (let percent = 1; percent < 100; percent++) {
      const next = Math.ceil((old * percent) / 100);
      const weights = instanceWeights(instanceNumbers({ first: 1, count: old + next }), {
        first: old + 1,
        percent,
      });
      const ofOld = weights.get(1);
      const ofNext = weights.get(old + 1);
      assert.ok(Math.max(ofOld, ofNext) <= 256);
      assert.ok(
        Math.abs((100 * ofNext * next) / (ofNext * next + ofOld * old) - percent) < 0.3,
        `${percent}% beside ${old}`,
      );
    }
});

test('instances on standby get the traffic if the others are all gone', () => {
  assert.deepEqual([...instanceWeights([1, 2, 3], { first: 3, percent: 100 }).keys()], [3]);
  assert.deepEqual([...instanceWeights([1, 2], { first: 3, percent: 100 }).keys()], [1, 2]);
});

/** The failures of a new instance after ten seconds at 100 requests per second. */
function failuresWith(waitingAt, { oldWaiting = 0, slowestMs = 10 } = {}) {
  const counter = new RequestCounter();
  const services = new Map([['web', { scheme: 'http', traffic: { first: 2, countAs: 'roll' } }]]);
  const server = (sent, waiting) => ({
    sent,
    answered: sent - waiting,
    connections: waiting,
    errors: 0,
    upgraded: 0,
    slowestMs,
  });
  let counts;
  for (let second = 0; second <= 10; second++) {
    const sent = 100 * second;
    const servers = new Map([
      ['service_web/web.1', server(9_000, oldWaiting)],
      ['service_web/web.2', server(sent, Math.min(sent, waitingAt(second)))],
    ]);
    counts = counter.update(
      { current: { pid: '1', servers, unserved: new Map() }, former: [] },
      services,
      second * 1_000,
    );
  }
  return counts.roll.next.failed;
}

test('hanging requests count as failed, but slow ones and long polls do not', () => {
  assert.equal(
    failuresWith(() => Infinity),
    500,
  );
  assert.equal(
    failuresWith((second) => 20 * second),
    99,
  );
  assert.equal(
    failuresWith(() => 200, { slowestMs: 2_000 }),
    0,
  );
  assert.equal(
    failuresWith(() => Infinity, { oldWaiting: 3_000 }),
    0,
  );
});

test('a restart in place is a fault of the release, and a move is not', () => {
  const one = { instance: 4, node: 'a', address: '10.64.0.2', healthy: true, routed: true, restarts: 0 };
  const verdict = (change) => {
    const { failed, isDisturbed } = compareInstances([one], change ? [{ ...one, ...change }] : []);
    return failed ? 'failed' : isDisturbed ? 'again' : 'healthy';
  };
  const changes = [
    {},
    { restarts: 1 },
    { healthy: false },
    { restarts: 1, address: '10.64.0.3' },
    { routed: false },
    null,
  ];
  assert.deepEqual(changes.map(verdict), ['healthy', 'failed', 'failed', 'again', 'again', 'again']);
});

test('a surge pod is on the same side of a split as its original', () => {
  const numbers = [1, 2, 900_000_001, 900_000_002];
  const routed = (percent) => [
    ...instanceWeights(numbers, { operation: 'o', sequence: 0, first: 2, percent }).keys(),
  ];
  assert.deepEqual(routed(0), [1, 900_000_001]);
  assert.deepEqual(routed(100), [2, 900_000_002]);
});

test('the threshold decides how much worse a release may be', () => {
  const counts = { earlier: count('0/90000'), old: count('0/1000'), next: count('500/10000') };
  const isRefused = (threshold) => errorRateProblem([counts], threshold, true) !== undefined;
  assert.deepEqual([0, 4, 6, 100].map(isRefused), [true, true, false, false]);
});

test('the requests at every router count', () => {
  const router = (earlier, next) => ({ earlier: count(earlier), old: count('0/0'), next: count(next) });
  assert.match(
    errorRateProblem([router('0/1000', '0/100'), router('0/1000', '100/100')], 2, true),
    /failed 50\.0% \(100 of 200\).* old ones 0\.0% \(0 of 2000\)/,
  );
});
