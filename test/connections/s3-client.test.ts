/** Where the S3 client puts the bucket's name. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, createServer } from 'node:http';
import { test } from 'node:test';
import { HeadObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { createS3Client } from '../../connections/backups/s3-client.ts';

/** Writes two objects to a store that answers a bucket in the path with `code`. Returns the URLs that it has seen. */
async function writeTwice(t, code, Command = PutObjectCommand) {
  const seen = [];
  const server = createServer((request, response) => {
    const host = request.headers.host.split(':')[0];
    seen.push(host + request.url.split('?')[0]);
    request.resume();
    if (code && host === 'store.test') response.writeHead(403).end(`<Error><Code>${code}</Code></Error>`);
    else response.end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const lookup = (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]);
  const s3 = createS3Client({
    region: 'us-east-1',
    endpoint: `http://store.test:${server.address().port}`,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    requestHandler: { httpAgent: new Agent({ lookup }) },
  });
  for (const Key of ['a', 'b'])
    await s3.send(new Command({ Bucket: 'backups/team', Key, Body: 'x' })).catch(() => undefined);
  return seen;
}

for (const code of [undefined, 'AccessDenied'])
  test(`the bucket stays in the path after ${code ?? 'a success'}`, async (t) => {
    assert.deepEqual(await writeTwice(t, code), ['store.test/backups/team/a', 'store.test/backups/team/b']);
  });

for (const code of ['PathStyleRequestNotAllowed', 'SecondLevelDomainForbidden'])
  test(`the bucket moves to the host name after ${code}`, async (t) => {
    assert.deepEqual(await writeTwice(t, code), [
      'store.test/backups/team/a',
      'backups.store.test/team/a',
      'backups.store.test/team/b',
    ]);
  });

test('the bucket moves to the host name although the first request is a HEAD, whose refusal has no code', async (t) => {
  assert.deepEqual((await writeTwice(t, 'PathStyleRequestNotAllowed', HeadObjectCommand)).slice(-2), [
    'backups.store.test/team/a',
    'backups.store.test/team/b',
  ]);
});
