/** Runs Kubernetes' NetworkPolicy tests against a zone. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { sample } from '../sampling.ts';
import type { Machine } from '../system/machines.ts';
import {
  assertSpecsPass,
  installSuite,
  listSpecs,
  removeSuite,
  requestedSpecs,
  skip,
} from './kubernetes-e2e.ts';

const EXPECTED_SPECS = 45;
/** About four minutes. */
const SAMPLE_SIZE = 8;

suite("Kubernetes' NetworkPolicy suite", { skip }, () => {
  let border: Machine;
  before(async () => {
    border = await installSuite();
  });
  after(() => removeSuite(border));

  test('every sampled spec passes', async (t) => {
    const all = await listSpecs(border, /Netpol .*\[Feature:NetworkPolicy\]/);
    // Sandbox machines share the host's kernel, which may lack SCTP.
    const selected = all.filter((name) => !name.includes('[Feature:SCTPConnectivity]'));
    t.diagnostic(`the suite has ${all.length} specs, of which ${all.length - selected.length} are left out`);
    const specs = requestedSpecs(selected) ?? sample('network policy specs', selected, SAMPLE_SIZE);
    await assertSpecsPass(t, border, { specs, processes: 4, log: 'conformance-network-policy.log' });
    assert.equal(selected.length, EXPECTED_SPECS);
  });
});
