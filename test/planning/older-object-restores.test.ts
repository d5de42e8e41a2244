import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRiskToClaims } from '../../planning/compat/older-object-restores.ts';

const attached = { zone: 'prod', cluster: { host: 'cp1' } };
const riskOf = (overwritten, rest = {}) => findRiskToClaims(undefined, attached, { overwritten, ...rest });
const STATEFUL_SET = { count: 1, first: ['StatefulSet shop/db'] };

test("an attached cluster's older Temporal worker is a risk to claims if it may overwrite a StatefulSet", async () => {
  for (const overwritten of [STATEFUL_SET, { count: 200, first: ['ConfigMap shop/prices'] }])
    assert.match(await riskOf(overwritten), /worker on cp1 .*deletes the volume claims.*upgrade it first/);
  assert.equal(await riskOf({ count: 1, first: ['ConfigMap shop/prices'] }), undefined);
});

test('a Temporal worker whose plan has a list of warnings keeps the claims itself', async () => {
  assert.equal(await riskOf(STATEFUL_SET, { warnings: { count: 0, first: [] } }), undefined);
});
