import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { deflateSync, gzipSync, zstdCompressSync } from 'node:zlib';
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

/** A frame that decoders skip. pzstd puts one before each real frame. */
const SKIPPABLE = Buffer.from('502a4d180400000001020304', 'hex');
const head = bytes.subarray(0, 500_000);
const tail = bytes.subarray(500_000);
sh(
  'mkdir -p backup/member/snap && cp a.db backup/snapshot.db && gzip -k a.db && head -c -32 a.db > backup/member/snap/db',
);
const zip = (method, ...names) =>
  sh(
    `python3 -c "import sys, zipfile; z = zipfile.ZipFile('b.zip', 'w', zipfile.${method}); [z.write(n) for n in sys.argv[1:]]; z.close()" ${names.join(' ')} && cat b.zip`,
  );

for (const [format, pack, program = 'sh'] of [
  ['plain', () => bytes],
  ['gzip', () => gzipSync(bytes)],
  ['zstd', () => zstdCompressSync(bytes)],
  ['two-frame zstd', () => Buffer.concat([zstdCompressSync(head), zstdCompressSync(tail)])],
  ['pzstd', () => Buffer.concat([SKIPPABLE, zstdCompressSync(head), SKIPPABLE, zstdCompressSync(tail)])],
  ['zlib', () => deflateSync(bytes)],
  ['xz', () => sh('xz -c a.db'), 'xz'],
  ['bzip2', () => sh('bzip2 -c a.db'), 'bzip2'],
  ['zip', () => sh('python3 -m zipfile -c a.zip a.db server.crt && cat a.zip'), 'python3'],
  ['zip -r', () => zip('ZIP_DEFLATED', 'backup', 'backup/snapshot.db'), 'python3'],
  ['zip with a certificate first', () => zip('ZIP_DEFLATED', 'server.crt', 'a.db'), 'python3'],
  ['zip -0', () => zip('ZIP_STORED', 'server.crt', 'a.db'), 'python3'],
  ['zip in a tar', () => (zip('ZIP_DEFLATED', 'a.db'), sh('tar c b.zip')), 'python3'],
  ['gzip in a tar', () => sh('tar cz server.crt a.db.gz')],
  ['Kubespray folder', () => sh('tar cz backup/member backup/snapshot.db')],
  ['OpenShift', () => sh('tar czf static.tar.gz server.crt && tar cz a.db static.tar.gz')],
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

test('a damaged entry is named, and does not hide a good snapshot', async () => {
  sh('head -c 300000 a.db.gz > cut.gz');
  await assert.rejects(prepare(sh('tar c cut.gz')), /found none; cut\.gz: it cannot be unpacked as gzip/);
  assert.equal((await prepare(sh('tar c cut.gz a.db'))).entry, 'a.db');
});

test('an archive that unpacks without end is refused, and fills no disk', async () => {
  const endless = Buffer.concat(Array(200).fill(zstdCompressSync(Buffer.alloc(2 ** 26))));
  sh('truncate -s 7G zeros');
  const tarHeader = sh('tar c zeros | head -c 512');
  for (const [start, message, files] of [
    [Buffer.alloc(1), /not an etcd database/, 0],
    [tarHeader, /unpacks to more than/, 0],
    [bytes, /far larger than the header/, 1],
  ] as const) {
    const workDir = newFolder();
    await assert.rejects(prepare(Buffer.concat([zstdCompressSync(start), endless]), workDir), message);
    assert.equal(readdirSync(workDir).length, files);
  }
  const huge = Buffer.from(bytes);
  huge.writeBigUInt64LE(2n ** 40n, 56);
  await assert.rejects(prepare(gzipSync(huge)), /bytes of disk space are needed/);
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
