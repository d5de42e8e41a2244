import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scalingPoolsOf } from '../../domain/autoscaling/pools.ts';
import { zoneSpec } from './zone-fixtures.ts';

test("a pool's new node is described with the labels that the kubelet sets itself", () => {
  const spec = zoneSpec({ workers: [{ instanceType: 'm6g.large', min: 1, max: 2 }] });
  const facts = { cores: 2, memoryMib: 8_192, nvidiaGpus: 0, architecture: 'arm64' };
  const [{ shape }] = scalingPoolsOf({ spec, made: [] }, () => facts);
  // https://kubernetes.io/docs/reference/labels-annotations-taints/
  for (const prefix of ['kubernetes.io', 'beta.kubernetes.io'])
    assert.deepEqual([shape.labels[`${prefix}/os`], shape.labels[`${prefix}/arch`]], ['linux', 'arm64']);
});
