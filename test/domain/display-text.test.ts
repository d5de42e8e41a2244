import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import { parse } from '../../domain/input/parse.ts';
import { formatServicesApplyPlan, planApply } from '../../domain/plans/service/apply.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { planLabels } from '../../domain/plans/node/label.ts';
import { labelsForSchedulingGroups } from '../../domain/zone/spec/node-labels.ts';
import { withManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { recordedService } from './recorded-service.ts';
import { someWorkers } from './workers.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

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

test('the notes of a service plan keep their hashed text and are printed reworded', () => {
  const { plan, lines } = planServices({
    db: {
      containers: [{ ...APP, port: 5432 }],
      public_endpoints: [{ name: 'db', port: 5432, scheme: 'tcp' }],
    },
    web: {
      containers: [{ ...APP, image: 'app', resources: { memory: 2048 } }],
      public_endpoints: [{ name: 'www', port: 80, type: 'static' }],
    },
  });
  assert.deepEqual(Object.values(plan.notes).flat(), [
    "db: port 5432 is not among the border's publicPorts, so nobody outside reaches it",
    `web: public endpoint "www" is https, by default or as it says, and is not published: the zone's file has no "https"; "scheme: http" publishes it in clear`,
    'web: image "app" has neither tag nor digest: nodes may run different ones',
    'web: memory "2048" is less than 1Mi, in which no container starts: a number without a suffix is bytes',
  ]);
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

test('an absent value is hashed as "nothing" and printed as "(not set)", and user values are not reworded', () => {
  const withEnvironment = (environment: object) => ({ containers: [{ ...APP, environment }] });
  const { plan, lines } = planServices(
    { web: withEnvironment({ ADDED: '1', TEXT: 'b → nothing' }) },
    { web: recordedService('web', withEnvironment({ REMOVED: '2', TEXT: 'a: nothing → b' })) },
  );
  assert.deepEqual(plan.changes['web']?.toSorted(), [
    'containers.app.environment.ADDED: nothing → "1"',
    'containers.app.environment.REMOVED: "2" → nothing',
    'containers.app.environment.TEXT: "a: nothing → b" → "b → nothing"',
  ]);
  assert.deepEqual(lines.filter((line) => line.startsWith('containers.')).toSorted(), [
    'containers.app.environment.ADDED: (not set) → "1"',
    'containers.app.environment.REMOVED: "2" → (not set)',
    'containers.app.environment.TEXT: "a: nothing → b" → "b → nothing"',
  ]);
});

test('the effects of a label change on a service are reworded for display', () => {
  const manifest = activeZone().manifest ?? assert.fail();
  const [label = ''] = Object.keys(labelsForSchedulingGroups(['front']));
  const services = { recorded: { web: { placement: { group: 'front', nodes: { 'worker-0': 'i-0' } } } } };
  const joins = planLabels(manifest, services, { machine: 'worker-0', labels: { [label]: 'true' } });
  const labelled = withManifestEntry(manifest, joins.admission, manifest.updatedAt);
  const leaves = planLabels(labelled, services, { machine: 'worker-0', labels: { [label]: null } });
  assert.deepEqual(
    [joins, leaves].map((plan) => rewordForDisplay(plan.services['web'] ?? '')),
    [
      'can be placed on this node at its next roll, because the node joins group "front"',
      'stays on this node until its next roll, which moves it to another node of group "front"',
    ],
  );
});
