import assert from 'node:assert/strict';
import dns from 'node:dns';
import { test } from 'node:test';
import { assertTemporalTlsTrusted } from '../../planning/account/temporal-identity.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';

const context = { name: 'prod', temporal: { address: 'temporal.test:7233' } } as ZonewrightContext;

for (const code of ['ENOTFOUND', 'EAI_AGAIN'])
  test(`a DNS lookup that fails with ${code} is not reported as an untrusted certificate`, async (t) => {
    const lookup = t.mock.method(
      dns,
      'lookup',
      (_name: string, _options: object, done: (error: Error) => void) =>
        setImmediate(done, Object.assign(new Error(`getaddrinfo ${code}`), { code })),
    );
    await assertTemporalTlsTrusted(context);
    assert.equal(lookup.mock.callCount(), 1);
  });
