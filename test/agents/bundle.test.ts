import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { bundleAgents } from '../../planning/recipes/bundle-agents.ts';
import { deadlineMs } from '../waiting.ts';

const home = mkdtempSync(join(tmpdir(), 'zonewright-bundle-'));
after(() => rmSync(home, { recursive: true }));

const run = (program: string) =>
  spawnSync(process.execPath, [program], {
    cwd: '/',
    encoding: 'utf8',
    timeout: deadlineMs(30),
    // The join fetches a missing configuration from the metadata service. Keep it away from the test host's.
    env: { PATH: process.env['PATH'], AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://127.0.0.1:2' },
  });

test('bundled agents start with only Node installed and get as far as loading their configuration', async () => {
  const folder = await bundleAgents({ cache: join(home, 'one') });
  const expectedErrors = { join: /ECONNREFUSED 127\.0\.0\.1:2/, 'zone-worker': /machine\.json/ };
  for (const [name, expected] of Object.entries(expectedErrors)) {
    const { stdout, stderr, status } = run(join(folder, `${name}.mjs`));
    assert.equal(status, 1, name);
    assert.match(stdout + stderr, expected, name);
    assert.doesNotMatch(stdout + stderr, /MODULE_NOT_FOUND|Cannot find/, name);
  }
});

test('bundling the same sources twice gives identical bytes', async () => {
  const one = await bundleAgents({ cache: join(home, 'one') });
  const two = await bundleAgents({ cache: join(home, 'two') });
  assert.notEqual(one, two);
  for (const name of readdirSync(one, { recursive: true, encoding: 'utf8' }).filter((each) =>
    /\.\w+$/.test(each),
  )) {
    assert.ok(readFileSync(join(one, name)).equals(readFileSync(join(two, name))), name);
  }
});

test('a bundled worker loads Temporal’s native module and tries to connect to its server', async () => {
  const program = join(home, 'worker.ts');
  const worker = join(import.meta.dirname, '../../node_modules/@temporalio/worker/lib/index.js');
  writeFileSync(
    program,
    `import { NativeConnection, Worker } from ${JSON.stringify(worker)};
     console.log(typeof Worker.create);
     await NativeConnection.connect({ address: '127.0.0.1:1' });`,
  );
  const folder = await bundleAgents({ cache: join(home, 'one'), programs: { worker: program } });
  const { stdout, stderr } = run(join(folder, 'worker.mjs'));
  assert.match(stdout, /function/);
  assert.match(stderr, /TransportError: .*Connection refused/);
});
