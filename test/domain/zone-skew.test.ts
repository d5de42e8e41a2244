import assert from 'node:assert/strict';
import { test } from 'node:test';
import { versionSkewProblem } from '../../domain/zone/state/version-skew.ts';

const cases: readonly [string, 'director' | 'worker' | 'border', Record<string, string>, RegExp?][] = [
  ['an API server advances one minor version', 'director', { 'director-0': '1.35', 'worker-0': '1.33' }],
  [
    'an API server skips a minor version',
    'director',
    { 'director-0': '1.36', 'director-1': '1.34' },
    /director-1 has/,
  ],
  ['an API server is downgraded', 'director', { 'director-0': '1.37' }, /1\.37 to 1\.38, not 1\.36/],
  [
    'an API server is four versions ahead of a kubelet',
    'director',
    { 'worker-0': '1.32' },
    /1\.32 to 1\.35, not/,
  ],
  ['an API server is older than a kubelet', 'director', { 'worker-0': '1.37' }, /worker-0 has 1\.37/],
  ['a kubelet is three versions behind', 'worker', { 'director-0': '1.39', 'worker-0': '1.9' }],
  ['a kubelet is four versions behind', 'worker', { 'director-0': '1.40' }, /1\.37 to 1\.40, not 1\.36/],
  [
    'a kubelet is newer than an API server',
    'worker',
    { 'director-0': '1.36', 'director-1': '1.35' },
    /director-1/,
  ],
  ['a border runs no Kubernetes component', 'border', { 'director-0': '1.9' }],
];

for (const [what, role, running, refusal] of cases)
  test(`${what}: ${refusal ? 'refused' : 'allowed'}`, () => {
    assert.match(versionSkewProblem(role, '1.36', running) ?? '', refusal ?? /^$/);
  });
