import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runEtcdQuotaEnforcementLoop } from '../../workers/keep-limited.ts';

test("enforces the services' etcd quota even if metrics are disabled", async () => {
  const ended = new AbortController();
  let limited = 0;
  const limit = async () => {
    limited += 1;
    ended.abort();
    return { hoarder: '2026-01-01T00:00:00Z' };
  };
  await runEtcdQuotaEnforcementLoop(limit, undefined, ended.signal);
  assert.equal(limited, 1);
});
