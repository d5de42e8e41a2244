/** What the frame keeps of an operation is written by the frame. Fields are private; of what they offer, this is its own. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const root = join(import.meta.dirname, '../..');
const OWN = /\b(operation\.(undos|end)\b|status\.(end|open|close|decided|undoing|pause|resume|pastReturn)\()/;

test('no operation reaches behind the frame', () => {
  const files = globSync('workflows/**/*.ts', { cwd: root }).filter(
    (file) => !file.startsWith('workflows/runtime/'),
  );
  assert.ok(files.length > 20);
  const reaching = files.filter((file) => OWN.test(readFileSync(join(root, file), 'utf8')));
  assert.deepEqual(reaching, []);
});
