/** The arguments of `zone cp`. `test/zone/access.test.ts` copies to real machines. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCopy } from '../../../clients/access/copy.ts';
import { runInProcess } from './in-process.ts';

const { filename: FILE, dirname: FOLDER } = import.meta;

test('a colon before any slash marks a machine, and an empty path is its home folder', () => {
  assert.deepEqual(parseCopy([FILE, FOLDER, 'border:']), {
    node: 'border',
    direction: 'upload',
    sources: [FILE, FOLDER],
    destination: '.',
  });
  assert.deepEqual(parseCopy(['worker-0:/a:b', './c:d']), {
    node: 'worker-0',
    direction: 'download',
    sources: ['/a:b'],
    destination: './c:d',
  });
});

for (const [what, words, reason] of [
  ['one path', ['worker-0:/a'], /a source and a destination/],
  ['an empty path', ['worker-0:/a', ''], /a source and a destination/],
  ['two local paths', [FILE, FOLDER], /both sides are local/],
  ['two machines', ['worker-0:/a', 'worker-1:/a'], /both sides are on machines/],
  ['mixed sources', ['worker-0:/a', FILE, FOLDER], /sources are on different machines/],
  ['a missing source', ['/no/such', 'worker-0:/a'], /Cannot find "\/no\/such"/],
  ['a missing folder', ['worker-0:/a', '/no/such'], /there is no folder "\/no"/],
  [
    'several sources for one file',
    ['worker-0:/a', 'worker-0:/b', FILE],
    /there is no folder ".*copy\.test\.ts"/,
  ],
] as const)
  test(`zone cp refuses ${what} before it looks for the zone`, async () => {
    const { code, stderr } = await runInProcess('zone', 'cp', 'zone03', ...words);
    assert.match(stderr, reason);
    assert.equal(code, 2);
  });
