import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unitsToRestartOnRenewal } from '../../agents/join/units.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { machineConfig } from './machine-fixture.ts';

function restartsKubelet(role: MachineRole, kubernetes: string): boolean {
  const config = machineConfigSchema.parse(machineConfig(role));
  const cluster = { ...config.cluster, versions: { kubernetes } };
  return unitsToRestartOnRenewal({ ...config, cluster }).includes('kubelet.service');
}

test('a renewal restarts kubelet versions that would keep serving the old certificate', () => {
  const versions = ['1.33.4', '1.34.3', '1.35.0', '1.36.3'];
  assert.deepEqual(
    versions.filter((version) => restartsKubelet('worker', version)),
    ['1.33.4', '1.34.3', '1.35.0'],
  );
  assert.equal(restartsKubelet('border', '1.34.3'), false);
});
