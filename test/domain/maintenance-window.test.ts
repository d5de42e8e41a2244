import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextOpening, parseWindow, assertWindowIsValid } from '../../domain/maintenance-window.ts';
import { formatPlanTime } from '../../domain/text/time.ts';

// 2026-03-28 is a Saturday. Berlin skips 02:00-03:00 on the next day, and repeats it on 2026-10-25.
for (const [window, now, opens = now] of [
  ['Sat 02:00-06:00', '03-28T01:59:30', '03-28T02:00:00'],
  ['Sat 02:00-06:00', '03-28T05:59:59'],
  ['Sat 02:00-06:00', '03-28T06:00:00', '04-04T02:00:00'],
  ['Sun 22:00-04:00', '03-30T03:00:00'],
  ['fri-mon,Wed 0:00-24:00', '03-31T00:00:00', '04-01T00:00:00'],
  ['Mon 00:00-01:00 Asia/Kathmandu', '03-28T00:00:00', '03-29T18:15:00'],
  ['Sun 02:00-03:00 Europe/Berlin', '03-28T00:00:00', '04-05T00:00:00'],
  ['Sun 02:30-04:00 Europe/Berlin', '03-28T00:00:00', '03-29T01:00:00'],
  ['Sun 02:00-03:00 Europe/Berlin', '10-25T01:30:00'],
  ['Sat, Sunday 02:00 - 06:00', '03-28T07:00:00', '03-29T02:00:00'],
  ['Tues – Thurs 2:00–6:00 europe/berlin', '03-28T07:00:00', '03-31T00:00:00'],
  ['weekdays 02:00-06:00 -05:00', '03-28T07:00:00', '03-30T07:00:00'],
  ['Daily 02:00-06:00', '03-28T07:00:00', '03-29T02:00:00'],
  ['02:00-06:00 JST', '03-28T07:00:00', '03-28T17:00:00'],
  // An update that is already open keeps the hours that its plan showed.
  ['Sat 02:00-06:00 BST', '03-27T00:00:00', '03-27T20:00:00'],
])
  test(`at ${now}, "${window}" is next open at ${opens}`, () =>
    assert.equal(nextOpening(parseWindow(window), Date.parse(`2026-${now}Z`)), Date.parse(`2026-${opens}Z`)));

for (const [window, message] of Object.entries({
  'Sat 02:00-02:00': /never opens/,
  'Sat 25:00-26:00': /days, hours/,
  Sat: /days, hours/,
  'Sat 02:00-06:00 BST': /several meanings.*Asia\/Dhaka/,
  'Sat 02:00-06:00 ist': /several meanings/,
  'Sat,Son 02:00-03:00': /days such as/,
  'Sat 02:00-03:00 Europe/Atlantis': /IANA time zone/,
}))
  test(`"${window}" is refused`, () =>
    assert.throws(() => assertWindowIsValid(window, 'the input'), { type: 'InvalidInput', message }));

test('a time in a plan has its weekday and time zone', () => {
  assert.equal(formatPlanTime('2026-03-28T23:30:00Z'), 'Sat 2026-03-28 23:30:00 UTC');
  assert.equal(
    formatPlanTime('2026-03-28T23:30:00Z', 'Europe/Berlin'),
    'Sun 2026-03-29 00:30:00 Europe/Berlin (Sat 2026-03-28 23:30:00 UTC)',
  );
});
