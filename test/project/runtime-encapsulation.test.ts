/** Only the operation runtime may ask for an operation's approval, or change its phase, questions and undo stack. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const root = join(import.meta.dirname, '../..');
const RUNTIME_ONLY =
  /\b(obtainPlanApproval|operation\.(undos|end)\b|status\.(end|open|close|decided|undoing|pause|resume|setCommitPointReason|setWhyPauseWaits)\()/;

test('no workflow outside the runtime calls its internal methods', () => {
  const files = globSync('workflows/**/*.ts', { cwd: root }).filter(
    (file) => !file.startsWith('workflows/runtime/'),
  );
  assert.ok(files.length > 20);
  const offenders = files.filter((file) => RUNTIME_ONLY.test(readFileSync(join(root, file), 'utf8')));
  assert.deepEqual(offenders, []);
});
