import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unfinishedMachines } from '../../domain/zone/state/unfinished.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const { manifest } = activeZone();
const entriesOf = (machine) => manifest.made.filter(({ step }) => step.startsWith(`machines/${machine}/`));
const withEntries = (machine, entries) => ({
  ...manifest,
  operation: 'later',
  made: [...manifest.made.filter((one) => !entriesOf(machine).includes(one)), ...entries],
});
const ofLater = (entry) => ({ ...entry, owner: { ...entry.owner, operation: 'later' } });

test('a zone that was created has no unfinished machine', () =>
  assert.deepEqual(unfinishedMachines(manifest), []));

test('a join that has stopped after any step is unfinished, and no replacement', () => {
  const entries = entriesOf('worker-0').map(ofLater);
  assert.ok(entries.length > 3);
  for (let count = 1; count < entries.findIndex(({ kind }) => kind === 'node-admission') + 1; count++) {
    const [found] = unfinishedMachines(withEntries('worker-0', entries.slice(0, count)));
    assert.deepEqual([found.machine, found.operation, found.isReplacement], ['worker-0', 'later', false]);
  }
});

test('a slot that keeps something of an earlier machine is a replacement, with or without a new instance', () => {
  for (const machine of ['worker-0', 'border-0']) {
    const instance = entriesOf(machine).find(({ kind }) => kind === 'instance');
    const volume = { ...instance, step: `machines/${machine}/data`, kind: 'data-volume' };
    for (const more of [[], [{ ...ofLater(instance), ref: undefined }]])
      assert.deepEqual(unfinishedMachines(withEntries(machine, [volume, ...more])), [
        { machine, operation: 'later', isReplacement: true, isLaunched: false },
      ]);
  }
});
