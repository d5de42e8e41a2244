/**
 * Replays the histories of the two previous releases' decision tables on today's workflows, and requires a replay of both
 * branches of each new patch. `ZONEWRIGHT_TABLES=node-|update-` selects test files by their paths.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { isOlderRelease } from '../../domain/release.ts';
import { PATCHES, type PatchId } from '../../workflows/patches.ts';
import { RELEASE_COMMITS } from '../releases/commits.ts';
import { obtainCheckout, type Release } from '../system/old-checkout.ts';
import { recordedHistories } from './replay/histories.ts';
import { PatchBranches, type Branch } from './replay/patch-branches.ts';
import { historiesOfRelease, historiesOfToday, recordableFiles, ROOT } from './replay/table-histories.ts';
import { silenceSdkLogs } from './sdk-logs.ts';

/** The branches that no history can take, each with the reason. */
const NOT_REPLAYED: Readonly<Record<Branch, Partial<Record<PatchId, string>>>> = {
  old: {
    'border-falls-back': 'Only the plans of 0.7.0 have what leads to the call.',
    'replacement-falls-back': 'Only the plans of 0.7.0 have what leads to the call.',
    'guards-routes': 'Only the borders of 0.7.0 report what leads to the call.',
    'guards-resets': 'The time-skipping server of the tables cannot reset a workflow.',
    'restored-run-keeps-changes': 'No table of an earlier release has a step that fails after a restore.',
  },
  new: {},
};

const PREVIOUS = Object.keys(RELEASE_COMMITS).slice(-2) as Release[];
const WANTED = new RegExp(process.env['ZONEWRIGHT_TABLES'] ?? '');
/** Patches are checked from 0.7.0 on, for as long as the tables of a release before them are replayed. */
const NEW_PATCHES = (Object.keys(PATCHES) as PatchId[]).filter((id) =>
  ['0.6.0', PREVIOUS[0]!].every((release) => isOlderRelease(release, PATCHES[id].release)),
);

const branches = new PatchBranches();
const filesOf = (root: string): string[] => recordableFiles(root).filter((file) => WANTED.test(file));
const lacking = (branch: Branch): PatchId[] =>
  NEW_PATCHES.filter((id) => branches.sourcesOf(branch, id).length === 0 && !NOT_REPLAYED[branch][id]);

before(silenceSdkLogs);

for (const release of PREVIOUS)
  for (const file of filesOf(await obtainCheckout(release)))
    test(`the histories of ${file} of ${release} replay`, async (t) => {
      const histories = await historiesOfRelease(release, file);
      t.diagnostic(`${histories.length} histories`);
      assert.notEqual(histories.length, 0);
      const broken = await branches.replay(file, histories);
      assert.deepEqual(broken, [], 'running operations would break; put the change behind isPatched()');
    });

test('the fixtures replay, and take both branches of a known patch', async () => {
  const product = recordedHistories().filter(({ type }) => !type.startsWith('Toy'));
  assert.deepEqual(await branches.replay('fixtures', product), []);
  for (const branch of ['old', 'new'] as const)
    assert.ok(branches.sourcesOf(branch, 'commit-requires-every-check').includes('fixtures'), branch);
});

test('a history of an earlier release takes the old branch of each new patch', () => {
  assert.deepEqual(lacking('old'), [], 'call isPatched() where such a history passes, or see NOT_REPLAYED');
});

/** The file that most likely takes a missing new branch: one that names the patch, or else one whose old histories reached it. */
function likeliestOf(files: readonly string[]): string | undefined {
  const ids = lacking('new');
  return (
    files.find((file) => ids.some((id) => readFileSync(join(ROOT, file), 'utf8').includes(id))) ??
    files.find((file) => ids.some((id) => branches.sourcesOf('old', id).includes(file))) ??
    files[0]
  );
}

test("a history of today's code takes the new branch of each new patch", async (t) => {
  for (let files = filesOf(ROOT); files.length > 0 && lacking('new').length > 0;) {
    const file = likeliestOf(files)!;
    files = files.filter((other) => other !== file);
    assert.deepEqual(await branches.replay(file, await historiesOfToday(file)), []);
    t.diagnostic(`recorded ${file}`);
  }
  assert.deepEqual(lacking('new'), [], 'add a case that reaches the patch to a decision table');
});

test('no branch in NOT_REPLAYED has been replayed', () => {
  for (const branch of ['old', 'new'] as const)
    for (const id of Object.keys(NOT_REPLAYED[branch]) as PatchId[])
      assert.deepEqual(branches.sourcesOf(branch, id), [], `remove the ${branch} branch of ${id}`);
});
