import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SUPPORTED_MINORS } from '../../domain/zone/spec/versions.ts';
import { ageNotes } from '../../domain/zone/state/age.ts';

const on = (day, software) =>
  ageNotes({ kubernetesVersion: '1.99.0', ...software }, Date.parse(day)).join('\n');

test('every supported Kubernetes has an end of life', () => {
  for (const minor of SUPPORTED_MINORS)
    assert.match(on('2099-01-01', { kubernetesVersion: `${minor}.0` }), /ended on/);
});

test('an end of life is announced three months ahead, with the next minor version', () => {
  const software = { kubernetesVersion: '1.34.3' };
  assert.equal(on('2026-07-20', software), '');
  assert.match(on('2026-08-01', software), /1\.34 end on 2026-10-27; set .* 1\.35, and run/);
  assert.match(on('2026-10-28', software), /1\.34 ended on/);
  assert.match(on('2099-01-01', { kubernetesVersion: `${SUPPORTED_MINORS.at(-1)}.0` }), /upgrade zonewright/);
});

test('an old image and an old Debian each name their command', () => {
  const software = { bakedAt: '2026-01-01T00:00:00.000Z', sourceImageName: 'debian-12-amd64-20251112-2294' };
  assert.equal(on('2026-03-30', software), '');
  assert.match(on('2026-04-02', software), /^the image .* since 2026-01-01.*--security-updates"$/);
  assert.match(on('2028-05-01', software), /Debian 12 end on 2028-06-30.*--image/);
});
