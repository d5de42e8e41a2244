import assert from 'node:assert/strict';
import { test } from 'node:test';
import { versionSkewProblem } from '../../domain/zone/state/version-skew.ts';

const cases: readonly [string, 'director' | 'worker' | 'border', Record<string, string>, RegExp?][] = [
  ['an API server goes on by one', 'director', { 'director-0': '1.35', 'worker-0': '1.33' }],
  ['an API server skips one', 'director', { 'director-0': '1.36', 'director-1': '1.34' }, /director-1 has/],
  ['an API server goes back', 'director', { 'director-0': '1.37' }, /1\.37 to 1\.38, not 1\.36/],
  ['an API server leaves a kubelet behind', 'director', { 'worker-0': '1.32' }, /1\.32 to 1\.35, not/],
  ['an API server is older than a kubelet', 'director', { 'worker-0': '1.37' }, /worker-0 has 1\.37/],
  ['a kubelet is three older', 'worker', { 'director-0': '1.39', 'worker-0': '1.9' }],
  ['a kubelet is four older', 'worker', { 'director-0': '1.40' }, /1\.37 to 1\.40, not 1\.36/],
  ['a kubelet is newer than one', 'worker', { 'director-0': '1.36', 'director-1': '1.35' }, /director-1/],
  ['a border has neither', 'border', { 'director-0': '1.9' }],
];

for (const [what, role, running, refusal] of cases)
  test(`${what}: ${refusal ? 'refused' : 'let through'}`, () => {
    assert.match(versionSkewProblem(role, '1.36', running) ?? '', refusal ?? /^$/);
  });
