/** The versions that `init` writes and that a plan prints must be those that the tests boot. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import {
  COMPONENT_VERSIONS,
  DEFAULT_KUBERNETES_VERSION,
  EC2_CONTAINERD_VERSION,
  SUPPORTED_MINORS,
} from '../../domain/zone/spec/versions.ts';
import { SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

test('the demo and the shared zone boot the prebuilt Kubernetes, and init writes the newest that is supported', () => {
  for (const file of ['examples/zone.yaml', 'test/zone/zone.yaml'])
    assert.equal(parse(read(file)).kubernetes.version, SANDBOX_KUBERNETES, file);
  assert.ok(DEFAULT_KUBERNETES_VERSION.startsWith(`${SUPPORTED_MINORS.at(-1)}.`));
});

test('the conformance suite has the version that init writes', () => {
  assert.equal(TOOLS['kubernetes-e2e'].version, DEFAULT_KUBERNETES_VERSION);
});

test('the worker node in QEMU has the runc and the CNI plugins that the built-in recipe installs', () => {
  const downloads = read('examples/images/zone/files/container-runtime.txt');
  assert.ok(downloads.includes(`/runc/releases/download/v${TOOLS['official-runc'].version}/`));
  assert.ok(downloads.includes(`/plugins/releases/download/v${TOOLS['official-cni-plugins'].version}/`));
});

test('a plan prints the etcd and containerd that the built-in recipe installs and the tests boot', () => {
  const downloads = read('examples/images/zone/files/container-runtime.txt');
  assert.ok(downloads.includes(`/containerd-${EC2_CONTAINERD_VERSION}-linux-`));
  assert.equal(TOOLS['official-containerd'].version, EC2_CONTAINERD_VERSION);
  assert.equal(TOOLS.etcd.version, COMPONENT_VERSIONS.etcd);
});
