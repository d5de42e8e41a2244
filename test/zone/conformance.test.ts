/** Runs Kubernetes' conformance tests against a zone. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { Machine } from '../system/machines.ts';
import {
  assertSpecsPass,
  installSuite,
  listSpecs,
  removeSuite,
  requestedSpecs,
  skip,
} from './kubernetes-e2e.ts';

const EXPECTED_SPECS = 399;
const LEFT_OUT = [
  /\[(Serial|Slow|Disruptive)\]/,
  // Its images, sample-apiserver and etcd, have no stand-ins.
  /Aggregator .* Sample API Server/,
  // These make nodes pull from public registries, whose names the suite cannot replace.
  /Deployment deployment should support (rollover|proportional scaling)/,
  /ValidatingAdmissionPolicy .* should (validate against a Deployment|allow expressions to refer variables)/,
  // It must pull its image, and the sandbox has no registry.
  /ImageVolume .* pull policy of Always/,
  // They read the limits in a container's cgroup, and containerd sets none in the sandbox.
  /Pod InPlace Resize Container/,
];

suite("Kubernetes' conformance suite", { skip }, () => {
  let border: Machine;
  before(async () => {
    border = await installSuite();
  });
  after(() => removeSuite(border));

  test('every selected spec passes', async (t) => {
    const all = await listSpecs(border, /\[Conformance\]/);
    const selected = all.filter((name) => !LEFT_OUT.some((pattern) => pattern.test(name)));
    t.diagnostic(`the suite has ${all.length} specs, of which ${all.length - selected.length} are left out`);
    const specs = requestedSpecs(selected) ?? selected;
    await assertSpecsPass(t, border, { specs, processes: 10, log: 'conformance.log' });
    assert.equal(selected.length, EXPECTED_SPECS);
  });
});
