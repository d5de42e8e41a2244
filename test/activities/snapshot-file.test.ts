import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { SnapshotRejected } from '../../activities/etcd/scratch.ts';
import { prepareSnapshotFile } from '../../activities/snapshot/file.ts';
import { executablesOnPath } from '../../toolchain/on-path.ts';
import { apiServerVersionFor } from '../../workers/open-snapshot.ts';
import { startEtcd } from './etcd-fixture.ts';
import { saveSnapshot } from './snapshot-fixture.ts';

const etcd = await startEtcd();
after(() => etcd.stop());
await etcd.client.put('key').value(randomBytes(900_000));
const bytes = readFileSync(await saveSnapshot(etcd, 'a.db'));
const sh = (line) => execFileSync('sh', ['-c', line], { cwd: etcd.folder, maxBuffer: 2 ** 24 });
const newFolder = () => mkdtempSync(join(etcd.folder, 'work-'));

function prepare(content, workDir = newFolder()) {
  writeFileSync(join(etcd.folder, 'input'), content);
  return prepareSnapshotFile(join(etcd.folder, 'input'), workDir, new AbortController().signal);
}

for (const [format, pack, program = 'sh'] of [
  ['plain', () => bytes],
  ['gzip', () => gzipSync(bytes)],
  ['zstd', () => zstdCompressSync(bytes)],
  ['xz', () => sh('xz -c a.db'), 'xz'],
  ['bzip2', () => sh('bzip2 -c a.db'), 'bzip2'],
  ['zip', () => sh('python3 -m zipfile -c a.zip a.db server.crt && cat a.zip'), 'python3'],
  ['tar', () => sh('tar c a.db')],
  ['tar.gz', () => sh('tar cz server.crt a.db server.key')],
] as const) {
  const skip = executablesOnPath(program).length === 0 && `${program} is not installed`;
  test(`a ${format} snapshot is read, unless it is truncated`, { skip }, async () => {
    const packed = pack();
    assert.ok(readFileSync((await prepare(packed)).path).equals(bytes));
    await assert.rejects(prepare(packed.subarray(0, 409_600)), SnapshotRejected);
  });
}

test('a file that is not exactly one database is refused', async () => {
  await assert.rejects(prepare(''), /it is empty/);
  await assert.rejects(prepare(gzipSync('text')), /not an etcd database/);
  await assert.rejects(prepare(bytes.subarray(0, -1)), /31 bytes follow/);
  await assert.rejects(prepare(sh('tar c server.crt')), /found none/);
  await assert.rejects(prepare(sh('cp a.db b.db && tar c a.db b.db')), /found a\.db, b\.db/);
});

test('a full disk is not blamed on the snapshot', async () => {
  const workDir = newFolder();
  symlinkSync('/dev/full', join(workDir, 'unpacked-0'));
  await assert.rejects(prepare(gzipSync(bytes), workDir), { code: 'ENOSPC' });
});

test("the API server's minor version is never older than the snapshot's", () => {
  for (let minor = 20; minor < 45; minor++)
    assert.ok(Number(apiServerVersionFor(`1.${minor}.9`).split('.')[1]) >= minor);
});
