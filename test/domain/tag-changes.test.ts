import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diffTags } from '../../domain/zone/spec/tags.ts';

test('a tag or label is set and removed under any name, also one that every object inherits', () => {
  for (const name of ['team', 'constructor', 'toString']) {
    assert.deepEqual(diffTags({}, { [name]: '' }), { [name]: '' });
    assert.deepEqual(diffTags({ [name]: 'a' }, {}), { [name]: null });
    assert.deepEqual(diffTags({ [name]: 'a' }, { [name]: 'a' }), {});
  }
});
