import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE } from '../../domain/durations.ts';
import { findSuspectsWithFacts } from '../../domain/zone/automation/lasting-facts.ts';
import {
  findSuspects,
  isDown,
  NEVER_CAME_UP_STATE,
  SUPERSEDED_STATE,
} from '../../domain/zone/state/down-machines.ts';
import { componentHealthFromProblems } from '../../domain/zone/state/health.ts';

const HEALTHY = {
  layers: ['API server', 'kubelets'].map((layer) => componentHealthFromProblems(layer, [])),
  silent: {},
};

/** The suspects once no border answers any more, after the zone has answered for `minutes`. */
function suspectsAfter(minutes, seen) {
  const look = (facts, health, now) => findSuspectsWithFacts(facts, { seen, health, restarted: [], now });
  const { facts } = look({ worksSince: {}, supersededSince: {} }, HEALTHY, 0);
  const next = look(facts, undefined, minutes * MINUTE);
  return look(next.facts, undefined, 600 * MINUTE).suspects;
}

test('one source is enough for a border that has never worked, and not for one that the watch has seen work', () => {
  const seen = { off: [], names: { 'i-b': 'border-0', 'i-d': 'director-0' }, unproven: ['border-0'] };
  assert.equal(suspectsAfter(2, seen).filter(isDown).length, 1);
  assert.deepEqual(suspectsAfter(10, seen).filter(isDown), []);
});

test('a director that a restore has stopped is left alone while no border answers', () => {
  const seen = {
    off: [{ machine: 'director-0', instanceId: 'i-0', state: 'stopped' }],
    names: { 'i-b': 'border-0', 'i-0': 'director-0', 'i-1': 'director-1' },
  };
  assert.equal(suspectsAfter(10, seen)[0].state, SUPERSEDED_STATE);
  // A health report from just before the director has stopped proves nothing.
  assert.equal(suspectsAfter(2, seen)[0].state, 'stopped');
});

test('a director that is joining makes no stopped director look as if a restore had stopped it', () => {
  const names = Object.fromEntries([0, 1, 2, 3].map((nth) => [`i-${nth}`, `director-${nth}`]));
  const off = [{ machine: 'director-0', instanceId: 'i-0', state: 'stopped' }];
  const seen = { off, names, unproven: ['director-3'], uncertified: ['director-3'] };
  const suspects = findSuspects(seen, { ...HEALTHY, silent: { border: ['i-3'] } });
  assert.deepEqual(
    suspects.map(({ state }) => state),
    ['stopped', NEVER_CAME_UP_STATE],
  );
});
