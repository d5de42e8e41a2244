/** What `router: every-node` in a zone file changes. Other zones must be unaffected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemdUnitsOf } from '../../agents/join/units.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { initialZoneLayout } from '../../domain/zone/layout/layout.ts';
import { planOf, zoneFacts, zoneSpec } from './zone-fixtures.ts';

const EVERY = { router: 'every-node' } as const;
const https = { contact: 'ops@example.com' };
const UNIT = 'zonewright-node-router.service';

test('with router: every-node, workers run a router and register as routers; borders are unchanged', () => {
  const unitsIn = (changes: object) => {
    const layout = initialZoneLayout(zoneSpec(changes), zoneFacts());
    return layout.machines.filter((machine) =>
      systemdUnitsOf(machineConfig(layout, machine) as Parameters<typeof systemdUnitsOf>[0]).includes(UNIT),
    );
  };
  assert.deepEqual(
    unitsIn(EVERY).map(({ name }) => name),
    ['worker-0'],
  );
  const members = (changes: object) =>
    planOf(changes)
      .steps.filter(({ kind }) => kind === 'discovery-member')
      .map(({ plan }) => [(plan as { machine: string }).machine, 'router' in (plan as object)]);
  assert.deepEqual(members(EVERY), [
    ['border-0', false],
    ['worker-0', true],
  ]);
  for (const router of [undefined, 'border'] as const) {
    assert.deepEqual(unitsIn({ router }), []);
    assert.ok(members({ router }).every(([, is]) => is === false));
  }
});

test("workers can read the services CA's certificate only with both every-node routing and https", () => {
  const reads = (changes: object) => {
    const role = planOf(changes).steps.find(({ step }) => step === 'access/role-worker');
    return JSON.stringify(role?.plan).includes('/pki/services/certificate.pem');
  };
  assert.deepEqual([reads({ ...EVERY, https }), reads(EVERY), reads({ https })], [true, false, false]);
});
