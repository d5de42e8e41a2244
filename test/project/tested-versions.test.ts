/** The versions that `init` writes and that a plan prints must be those that the tests boot. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import {
  COMPONENT_VERSIONS,
  EC2_CONTAINERD_VERSION,
  TESTED_KUBERNETES_VERSION,
} from '../../domain/zone/spec/versions.ts';
import { SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

test('the demo, the shared zone and the QEMU test boot the Kubernetes version that init writes', () => {
  for (const file of ['examples/zone.yaml', 'test/zone/zone.yaml'])
    assert.equal(parse(read(file)).kubernetes.version, TESTED_KUBERNETES_VERSION, file);
  assert.equal(SANDBOX_KUBERNETES, TESTED_KUBERNETES_VERSION);
});

test('a plan prints the etcd and containerd that the built-in recipe installs and the tests boot', () => {
  const downloads = read('examples/images/zone/files/container-runtime.txt');
  assert.ok(downloads.includes(`/containerd-${EC2_CONTAINERD_VERSION}-linux-`));
  assert.equal(TOOLS['official-containerd'].version, EC2_CONTAINERD_VERSION);
  assert.equal(TOOLS.etcd.version, COMPONENT_VERSIONS.etcd);
});
