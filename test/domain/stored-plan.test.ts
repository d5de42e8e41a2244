import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sha256Hex } from '../../domain/hash.ts';
import { textPageAt } from '../../domain/store/operation-text.ts';
import { serializePlanSplittingUserData } from '../../domain/store/plan.ts';
import { planOf } from './zone-fixtures.ts';

/** The size limit for one payload in a workflow history. */
const MAX_BYTES = 32 * 1024;
const place = { bucket: 'store', operation: 'create-zone03.1a2b3c4d' };

test('a plan of any size is split into pages that fit in a payload and join to the original', () => {
  for (const count of [1, 129]) {
    const plan = planOf({ workers: [{ instanceType: 'm6i.large', count }] });
    const { text } = serializePlanSplittingUserData(plan, place);
    const { pages } = textPageAt(text, 0);
    const read = Array.from({ length: pages }, (_, page) => textPageAt(text, page));
    for (const page of read) assert.ok(Buffer.byteLength(JSON.stringify(page)) < MAX_BYTES);
    assert.equal(read.map((page) => page.text).join(''), text);
    assert.equal((JSON.parse(text) as { hash: string }).hash, plan.hash);
  }
});

test('user data is stored separately from the plan, with its own hash', () => {
  const plan = planOf();
  const { text, texts } = serializePlanSplittingUserData(plan, place);
  assert.doesNotMatch(text, /#cloud-config/);
  const { steps } = JSON.parse(text) as typeof plan;
  for (const step of steps) {
    if (step.kind !== 'instance') continue;
    const { key, sha256 } = step.plan.userData as { key: string; sha256: string };
    assert.equal(sha256Hex(texts.get(key) ?? ''), sha256);
    assert.equal(
      texts.get(key),
      plan.steps
        .flatMap((one) => (one.step === step.step ? [one.plan] : []))
        .map((one) => (one as { userData?: string }).userData)[0],
    );
  }
  assert.equal(texts.size, plan.machines.length);
});
