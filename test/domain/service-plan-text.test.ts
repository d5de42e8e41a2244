import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { recordedService } from './recorded-service.ts';
import { someWorkers } from './workers.ts';

const APP = { name: 'app', image: 'app:1', port: 80 };

/** Plans these services, and returns the plan and the trimmed lines of its text. */
function planServices(services: object, recorded: ZoneState['recorded'] = {}) {
  const zoneState: ZoneState = {
    zone: 'zone03',
    environment: 'example.com',
    domain: 'zone03.example.com',
    zoneCreatedAt: '2026-01-01T00:00:00Z',
    workers: someWorkers(3),
    publicPorts: [80, 443],
    recorded,
  };
  const plan = planApply({
    ground: zoneState,
    services: parse(servicesSchema, services, 'services.yml'),
    running: recorded,
    options: rollOptionsSchema.parse({}),
    prune: false,
  });
  return {
    plan,
    lines: formatServicesApplyPlan(plan, zoneState)
      .split('\n')
      .map((line) => line.trim()),
  };
}

test('a service plan notes the attributes that have no effect or a surprising one', () => {
  const { lines } = planServices({
    db: {
      containers: [{ ...APP, port: 5432 }],
      public_endpoints: [{ name: 'db', port: 5432, scheme: 'tcp' }],
    },
    web: {
      containers: [{ ...APP, image: 'app', resources: { memory: 2048 } }],
      public_endpoints: [{ name: 'www', port: 80, type: 'static' }],
    },
  });
  assert.deepEqual(
    lines.filter((line) => line.startsWith('note: ')),
    [
      'note: db: port 5432 is not reachable from outside the zone: it is not in "border.publicPorts"',
      'note: web: public endpoint "www" is not published: its scheme is https (the default), but the zone file has no "https"; set "scheme: http" to publish it without TLS',
      'note: web: image "app" has neither tag nor digest, so nodes may run different versions of it',
      'note: web: memory "2048" is less than 1Mi, too little to start a container; a number without a suffix means bytes',
    ],
  );
});

test('a service plan shows an absent value as "(not set)"', () => {
  const withEnvironment = (environment: object) => ({ containers: [{ ...APP, environment }] });
  const { plan, lines } = planServices(
    { web: withEnvironment({ ADDED: '1' }) },
    { web: recordedService('web', withEnvironment({ REMOVED: '2' })) },
  );
  assert.deepEqual(plan.changes['web']?.toSorted(), [
    'containers.app.environment.ADDED: (not set) → "1"',
    'containers.app.environment.REMOVED: "2" → (not set)',
  ]);
  assert.deepEqual(lines.filter((line) => line.startsWith('containers.')).toSorted(), [
    'containers.app.environment.ADDED: (not set) → "1"',
    'containers.app.environment.REMOVED: "2" → (not set)',
  ]);
});
