/** What `monitoring: true` adds to a zone. Other zones must be unaffected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemdUnitsOf } from '../../agents/join/units.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { LOG_AGENTS } from '../../domain/machines/logs.ts';
import { MONITORING_AGENTS } from '../../domain/machines/monitoring.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import { planOf } from './zone-fixtures.ts';

const machine = (role: MachineRole) => ({
  domain: 'zone03.example.com',
  role,
  slot: 0,
  instanceId: 'i-0a',
  privateIp: '172.16.0.4',
  serviceCidr: '10.96.0.0/16',
});
const monitors = new Set(
  Object.keys({ ...MONITORING_AGENTS, ...LOG_AGENTS }).map((name) => `zonewright-${name}.service`),
);
const monitorsIn = (units: readonly string[]) => units.filter((unit) => monitors.has(unit)).length;

test('monitoring units run only if the zone file enables monitoring', () => {
  for (const [role, count] of [
    ['border', 6],
    ['director', 3],
    ['worker', 3],
  ] as const) {
    assert.equal(monitorsIn(systemdUnitsOf({ role })), 0);
    const config = { role, monitoring: true, alerts: [] };
    assert.equal(monitorsIn(systemdUnitsOf(config)), count);
  }
});

test('a border requests the monitor certificate only in a monitored zone', () => {
  const idsOf = (facts: Parameters<typeof certificateProfiles>[0]) =>
    certificateProfiles(facts).map(({ id }) => id);
  const without = idsOf(machine('border'));
  assert.ok(!without.includes('monitor'));
  assert.deepEqual(
    idsOf({ ...machine('border'), monitoring: true }).filter((id) => !without.includes(id)),
    ['monitor'],
  );
});

test('the plan of an unmonitored zone contains nothing about monitoring', () => {
  const plan = planOf();
  assert.deepEqual(planOf({ monitoring: false }).steps, plan.steps);
  const changed = planOf({ monitoring: true }).steps.filter(
    ({ plan: its }, at) => JSON.stringify(its) !== JSON.stringify(plan.steps[at]?.plan),
  );
  assert.deepEqual([...new Set(changed.map(({ kind }) => kind))].toSorted(), [
    'instance',
    'machine-certificates',
    'security-group-rules',
  ]);
  assert.doesNotMatch(JSON.stringify(plan.steps), /monitoring|metrics|journals/);
});
