/** Large transfers to and from a real S3 server, through a relay that cuts and stalls connections. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { REGION, startS3 } from '../sandbox/aws-proxy-fixture.ts';
import { uploadFile, downloadObject } from '../../connections/s3-transfers.ts';
import { progressBar } from '../../domain/transfers.ts';
import { definePrebuiltPackage } from '../../toolchain/release.ts';

const folder = mkdtempSync(join(tmpdir(), 'zonewright-transfers-'));
const server = await startS3(folder);
const content = randomBytes(20_000_000);
const file = join(folder, 'file');
const sha256 = hash('sha256', content);
writeFileSync(file, content);

/** Each is done to the next connection that has carried a megabyte. */
const faults = [];
const relay = createServer((near) => {
  const far = connect(new URL(server.url).port, '127.0.0.1');
  let bytes = 0;
  let fault;
  for (const [from, to] of [
    [near, far],
    [far, near],
  ])
    from
      .on('error', () => undefined)
      .on('close', () => to.end())
      .on('data', (chunk) => {
        if (bytes > 1e6 && chunk.length > 10_000) fault ??= faults.shift();
        if (fault === 'cut') near.destroy();
        if (fault !== undefined) return;
        bytes += chunk.length;
        to.write(chunk);
      });
}).listen(0, '127.0.0.1');
await once(relay, 'listening');

const QUICK = { idleMs: 3_000, pausesMs: [1, 1, 1, 1, 1] };
const s3 = new S3({
  region: REGION,
  endpoint: `http://127.0.0.1:${relay.address().port}`,
  credentials: server.root,
  forcePathStyle: true,
  maxAttempts: 1,
  requestHandler: { socketTimeout: 5_000 },
});
const Bucket = 'transfers';
await s3.createBucket({ Bucket });
after(async () => {
  s3.destroy();
  relay.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

test('an upload outlasts cuts and a stall, and shows its progress', async () => {
  const lines = [];
  faults.push('cut', 'stall', 'cut', 'cut');
  await uploadFile(
    s3,
    { Bucket, Key: 'a', file, sha256 },
    { ...QUICK, onBytes: progressBar('uploading', (line) => lines.push(line)) },
  );
  assert.deepEqual(faults, []);
  assert.equal(lines.at(-1), `uploading [${'#'.repeat(20)}] 20 of 20 MB`);
  assert.ok(content.equals(await buffer((await s3.getObject({ Bucket, Key: 'a' })).Body)));
});

test('a file with another checksum leaves neither an object nor its parts', async () => {
  await assert.rejects(uploadFile(s3, { Bucket, Key: 'b', file, sha256: '0'.repeat(64) }), /its SHA-256 is/);
  await assert.rejects(s3.headObject({ Bucket, Key: 'b' }), { name: 'NotFound' });
  assert.equal((await s3.listMultipartUploads({ Bucket })).Uploads, undefined);
});

test('a download continues where it was cut or has stalled, for as long as it makes progress', async () => {
  s3.destroy();
  faults.push('stall', ...Array(8).fill('cut'));
  assert.ok(content.equals(await buffer((await downloadObject(s3, { Bucket, Key: 'a' }, QUICK)).Body)));
  assert.deepEqual(faults, []);
});

test('a download does not join the halves of two objects', async () => {
  s3.destroy();
  faults.push('cut');
  const { Body } = await downloadObject(s3, { Bucket, Key: 'a' }, QUICK);
  await s3.putObject({ Bucket, Key: 'a', Body: 'another' });
  await assert.rejects(buffer(Body), { name: 'PreconditionFailed' });
});

for (const knowsRanges of [true, false])
  test(`a tool arrives whole after an error and a cut, from a server that ${knowsRanges ? 'knows' : 'ignores'} ranges`, async (t) => {
    const offsets = [];
    const releases = createHttpServer(({ headers }, response) => {
      const attempt = offsets.push(Number(/\d+/.exec(headers.range ?? '0')));
      if (attempt === 1) return void response.writeHead(503).end();
      const start = knowsRanges ? offsets.at(-1) : 0;
      response.writeHead(start > 0 ? 206 : 200, { 'content-length': content.length - start });
      if (attempt === 2) response.write(content.subarray(0, 15e6), () => response.destroy());
      else response.end(content.subarray(start));
    }).listen(0, '127.0.0.1');
    await once(releases, 'listening');
    t.after(() => releases.close());
    delete process.env['ZONEWRIGHT_RELEASE_DOWNLOADS'];
    const url = `http://127.0.0.1:${releases.address().port}/tool`;
    await definePrebuiltPackage('tool', '1', () => [{ url, sha256, to: 'tool' }]).make(folder, {
      report: () => undefined,
    });
    assert.ok(content.equals(readFileSync(join(folder, 'tool'))));
    assert.deepEqual(offsets.map(Boolean), [false, false, true]);
  });
