/** The join log: what it keeps between runs, and what it must never show. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { JoinReport } from '../../agents/join/report.ts';
import { directorEncryptionSchema } from '../../domain/pki/secrets-encryption.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { machineConfig, makeRoot, memoryStore } from './machine-fixture.ts';

function machine(t: TestContext) {
  const { files, remove } = makeRoot(machineConfig('worker'));
  t.after(remove);
  const printed: unknown[] = [];
  for (const method of ['log', 'error'] as const)
    t.mock.method(console, method, (...words: unknown[]) => printed.push(...words));
  const store = memoryStore();
  return { files, store, printed, log: () => store.objects.get(store.keys.log) ?? '' };
}

test('a run uploads the failure of an earlier run that could not reach the zone store', async (t) => {
  const { files, store, log } = machine(t);
  await new JoinReport('boot-1', files).fail(new Error('fetch failed', { cause: new Error('ETIMEDOUT') }));
  const second = new JoinReport('boot-1', files);
  await second.enter('metadata');
  await second.openTo(store);
  assert.match(log(), /^\S+Z {3}failed: fetch failed: ETIMEDOUT\n\S+Z metadata\n$/);

  for (let n = 1; n <= 200; n++) await second.detail(`wait ${n}`);
  assert.match(log(), /^\S+Z {3}wait 1\n.*wait 200\n$/s);
});

const SECRET = 'c2VjcmV0IGtleSBtYXRlcmlhbA';
for (const [what, fail, shown] of [
  [
    'a damaged key document',
    () => parseStoredJsonText(directorEncryptionSchema, `{"keys":"${SECRET}","write":"plain"}`, 'state.json'),
    /failed: Cannot use state\.json: keys: expected/,
  ],
  ['text that is not JSON', () => JSON.parse(SECRET) as unknown, /failed: a document is not valid JSON/],
  [
    'an error with a key in its cause and its properties',
    () => {
      const cause = new Error(`-----BEGIN PRIVATE KEY-----\n${SECRET}\n-----END PRIVATE KEY-----`);
      throw Object.assign(new Error(`via http://me:${SECRET}@proxy`, { cause }), { token: SECRET });
    },
    /failed: via http:\/\/\*\*\*@proxy: \*\*\* private key/,
  ],
] as const)
  test(`${what} is reported without the secret`, async (t) => {
    const { files, store, printed, log } = machine(t);
    const report = new JoinReport('boot-1', files);
    await report.enter('keys');
    await report.openTo(store);
    await Promise.resolve()
      .then(fail)
      .catch((error: unknown) => report.fail(error));
    assert.match(log(), shown);
    assert.doesNotMatch(
      JSON.stringify([printed, [...store.objects.values()]]),
      new RegExp(SECRET.slice(0, 8)),
    );
  });
