import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { raiseKernelLimits, restoreKernelLimits } from '../../sandbox/kernel-limits.ts';

test('kernel limits are only raised, skipped if missing, and restored afterwards', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-limits-'));
  const kept = join(folder, 'kept.json');
  const inotify = join(folder, 'fs/inotify');
  const limit = join(inotify, 'max_user_instances');
  const panic = join(folder, 'kernel/panic');
  const read = (path: string) => readFileSync(path, 'utf8').trim();
  try {
    raiseKernelLimits(folder, kept);
    restoreKernelLimits(folder, kept);
    for (const path of [inotify, join(folder, 'kernel')]) mkdirSync(path, { recursive: true });
    for (const [original, raised] of [
      ['128', '8192'],
      ['65536', '65536'],
    ] as const) {
      writeFileSync(limit, `${original}\n`);
      writeFileSync(panic, '0\n');
      raiseKernelLimits(folder, kept);
      assert.equal(read(limit), raised);
      // A kubelet changes this setting before a second sandbox starts.
      writeFileSync(panic, '10\n');
      raiseKernelLimits(folder, kept);
      restoreKernelLimits(folder, kept);
      assert.deepEqual([read(limit), read(panic)], [original, '0']);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});
