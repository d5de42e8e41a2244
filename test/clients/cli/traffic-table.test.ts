import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defaultPayloadConverter } from '@temporalio/common';
import { trafficReadings } from '../../../clients/runs/explain.ts';
import { NO_COLORS } from '../../../clients/terminal/progress-tree.ts';
import { renderProgressFrame } from '../../../clients/terminal/screen.ts';

function details(service, { ageMs = 0, instances = 1 } = {}) {
  const version = { instances, weight: 1, recentRequests: 0 };
  return { traffic: [{ service, at: Date.now() - ageMs, old: version, next: version }] };
}

function frameOf(...heartbeats) {
  const pendingActivities = heartbeats.map((one) => ({
    heartbeatDetails: { payloads: [defaultPayloadConverter.toPayload(one)] },
  }));
  const traffic = trafficReadings({ raw: { pendingActivities } });
  const frame = { colors: NO_COLORS, now: 0, width: 40, height: 20 };
  return renderProgressFrame({ progress: { steps: [] }, unpolled: [], traffic }, frame);
}

test('a heartbeat without a reading, an invalid reading and an outdated reading show no table', () => {
  const withoutReading = { since: 0, seen: {}, probedAt: 0, failing: {} };
  assert.deepEqual(
    frameOf(undefined, null, withoutReading, { traffic: [{}] }, details('web', { ageMs: 60_000 })),
    [],
  );
});

test('a service that two activities report is shown once, with the newer reading', () => {
  const text = frameOf(details('web', { instances: 3 }), details('web', { ageMs: 2_000 })).join('\n');
  assert.deepEqual(text.match(/(?<=new +)\d+/g), ['3']);
});

test('the table fits a small terminal, and counts the services that it omits', () => {
  const lines = frameOf(...Array.from({ length: 30 }, (_, at) => details(`web\n${at}`)));
  for (const line of lines) assert.match(line, /^.{0,40}$/);
  assert.deepEqual([lines.filter((line) => / new /.test(line)).length, lines.at(-2)], [4, '… 26 more']);
});
