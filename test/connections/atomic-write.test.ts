import assert from 'node:assert/strict';
import {
  linkSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { draftOf, writeAtomically, writeDraft } from '../../connections/atomic-write.ts';

const newFolder = (): ReturnType<typeof mkdtempDisposableSync> =>
  mkdtempDisposableSync(join(tmpdir(), 'zonewright-atomic-'));

test('a file is replaced by a new one, so a reader of the old file keeps its whole content', () => {
  using folder = newFolder();
  const file = join(folder.path, 'file');
  const opened = join(folder.path, 'opened');
  writeFileSync(file, 'old');
  linkSync(file, opened);
  writeAtomically(file, 'new');
  assert.equal(readFileSync(file, 'utf8'), 'new');
  assert.equal(readFileSync(opened, 'utf8'), 'old');
  assert.deepEqual(readdirSync(folder.path).toSorted(), ['file', 'opened']);
});

test('a given mode is exact, and only the default follows the umask', (t) => {
  using folder = newFolder();
  const umask = process.umask(0o027);
  t.after(() => process.umask(umask));
  const file = join(folder.path, 'file');
  for (const [mode, expected] of [
    [0o664, 0o664],
    [0o600, 0o600],
    [undefined, 0o640],
  ]) {
    writeAtomically(file, '', { mode });
    assert.equal(statSync(file).mode & 0o777, expected);
  }
});

test('a file gets its owner', { skip: process.getuid?.() !== 0 && 'needs root' }, () => {
  using folder = newFolder();
  const file = join(folder.path, 'file');
  writeAtomically(file, '', { owner: { uid: 1234, gid: 5678 } });
  assert.partialDeepStrictEqual(statSync(file), { uid: 1234, gid: 5678 });
});

test('a failed write reports its own error, and leaves no draft', () => {
  using folder = newFolder();
  mkdirSync(join(folder.path, 'folder'));
  writeFileSync(join(folder.path, 'file'), '');
  assert.throws(() => writeAtomically(join(folder.path, 'folder'), ''), { code: 'EISDIR' });
  assert.throws(() => writeAtomically(join(folder.path, 'file/below'), ''), { code: 'ENOTDIR' });
  assert.deepEqual(readdirSync(folder.path).toSorted(), ['file', 'folder']);
});

test('a draft is hidden, and is deleted unless it is committed', () => {
  using folder = newFolder();
  {
    using draft = draftOf(join(folder.path, 'file'));
    writeDraft(draft, 'text');
    assert.deepEqual(readdirSync(folder.path), [basename(draft.path)]);
    assert.match(basename(draft.path), /^\./);
  }
  assert.deepEqual(readdirSync(folder.path), []);
});
