import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { test } from 'node:test';
import { listCompletions } from '../../../clients/cli/shell/completion.ts';
import { buildProgram } from '../../../clients/cli/program.ts';
import { createTestUser, useTemporal, zonewright } from './cli.ts';
import { runInProcess } from './in-process.ts';
import { deadlineMs } from '../../waiting.ts';

const offered = async (line: string): Promise<readonly string[] | 'files'> => {
  const offers = await listCompletions(buildProgram(), line.split(' '));
  return offers === 'files' ? offers : offers.map(({ word }) => word);
};

for (const [line, expected] of [
  ['sand', ['sandbox']],
  ['sandbox s', ['status']],
  ['sandbox --json res', ['reset']],
  ['sandbox reset --y', ['--yes']],
  ['node remove zone03 worker-1 --drain', ['--drain-deadline']],
  ['node join zone03 --count 2 --mach', ['--machine']],
  ['node join zone03 --role d', ['director']],
  ['op list --state bl', ['blocked']],
  ['op list --state = wa', ['waiting']],
  ['op list --type Create', ['CreateZone']],
  ['op list --outcome done --zone zone03 --act', ['--actor']],
  ['completion z', ['zsh']],
  ['zone plan --json ', 'files'],
  ['image bake ', 'files'],
  ['service roll zone03 web --file ex', 'files'],
  ['no such thing', []],
] as const)
  test(`completes "${line}"`, async () => assert.deepEqual(await offered(line), expected));

/** Returns the completions that bash offers after these words. */
function inBash(script: string, words: readonly string[], env: Record<string, string>): string[] {
  const quoted = words.map((word) => `'${word}'`).join(' ');
  const program = `${script}\nCOMP_WORDS=(${quoted}); COMP_CWORD=${words.length - 1}; _zonewright; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const options = { encoding: 'utf8', env: { ...process.env, ...env } } as const;
  return execFileSync('bash', ['-c', program], options).split('\n').filter(Boolean);
}

test('the bash script gets values from the CLI and completes file names itself', async (t) => {
  const { env } = createTestUser(t);
  useTemporal(env, '127.0.0.1:1');
  const { stdout: script } = await runInProcess('completion', 'bash');
  assert.deepEqual(inBash(script, ['zonewright', 'context', 'use', ''], env), ['test']);
  assert.ok(inBash(script, ['zonewright', 'zone', 'plan', 'package.js'], env).includes('package.json'));
});

test('zsh and fish completions include descriptions', async () => {
  assert.match(
    (await zonewright(['completion', 'zsh', '--', 'sandbox', 'u'])).stdout,
    /^up:start the sandbox /,
  );
  assert.match(
    (await zonewright(['completion', 'fish', '--', 'sandbox', 'u'])).stdout,
    /^up\tstart the sandbox /,
  );
  assert.match((await runInProcess('completion', 'zsh')).stdout, /^#compdef zonewright/);
  assert.match((await runInProcess('completion', 'fish')).stdout, /^complete -c zonewright /m);
});

// Without a timeout, the S3 client would wait for minutes.
test(
  'completion offers nothing if the server does not respond in time',
  { timeout: deadlineMs(80) },
  async (t) => {
    const { env } = createTestUser(t);
    useTemporal(env, '127.0.0.1:1');
    const silent = createServer(() => undefined).listen(0, '127.0.0.1');
    t.after(() => silent.close());
    await once(silent, 'listening');
    const { port } = silent.address() as AddressInfo;
    Object.assign(env, { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' });
    for (const words of [
      ['op', 'abort', ''],
      ['zone', 'show', ''],
    ]) {
      const options = { env: { ...env, AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` } };
      const silence = { code: 0, stdout: '', stderr: '' };
      assert.deepEqual(await zonewright(['completion', 'bash', '--', ...words], options), silence);
    }
  },
);

test('an unknown shell is refused, and the error lists the supported shells', async () => {
  const { code, stderr } = await runInProcess('completion', 'tcsh');
  assert.equal(code, 2);
  assert.match(stderr, /Allowed choices are bash, zsh, fish/);
});
