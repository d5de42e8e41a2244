/** The plans for the services that release 0.4.0 made from manifests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planServiceRelease } from '../../domain/plans/application/plan.ts';
import { formatServicesApplyPlan, planApply, type ApplyRequest } from '../../domain/plans/service/apply.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import {
  objectsOfUnpackedBundle,
  refuseUpgradeWithJobs,
} from '../../domain/store/migrations/stateful-set-services.ts';
import { hookOf } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { someWorkers } from '../domain/workers.ts';
import { deployment, hook, job, object, read } from '../services/manifest-fixtures.ts';
import { storedServices } from '../services/stored-services.ts';

const { recorded, specs } = storedServices('pair');
const api = specs['pair-api']!;
const options = rollOptionsSchema.parse({});
const zoneWith = (services: ZoneState['recorded']): ZoneState => ({
  zone: 'zone03',
  environment: 'example.com',
  domain: 'zone03.example.com',
  zoneCreatedAt: '',
  workers: someWorkers(2),
  publicPorts: [80],
  recorded: services,
});
const plan = (ground: ZoneState, more: Partial<ApplyRequest>) =>
  planApply({ ground, services: {}, running: ground.recorded, options, prune: false, ...more });

test('an apply of another file leaves them untouched', async () => {
  const {
    rolls,
    adjustments,
    releases = [],
  } = plan(zoneWith(recorded), {
    services: await read([deployment('other')]),
  });
  assert.deepEqual(
    [rolls, adjustments, releases.map(({ request }) => request.application)],
    [[], [], ['other']],
  );
});

test('in a new zone, each starts after the services that it calls, in an application with an unused name', async () => {
  const { other } = await read([deployment('other')]);
  const taken = { ...other!, from: { ...other!.from!, application: 'pair-store' } };
  const { releases = [] } = plan(zoneWith({}), { services: { ...specs, other: taken } });
  assert.deepEqual(
    releases.map(({ services }) => services.map(({ service }) => service)),
    [['pair-store'], ['pair-api'], ['other']],
  );
});

test('a scale converts the service with its objects, and spares those of the other service', () => {
  const spec = { ...specs['pair-store']!, num_instances: 4 };
  const { releases } = planServiceRelease(zoneWith(recorded), { service: 'pair-store', spec, options });
  const { scope, deployments, sharedObjects = [] } = releases[0]!.request;
  assert.deepEqual([scope, deployments[0]?.replicas], ['application', 4]);
  const shared = api.from!.objects.find(({ name }) => name === 'shared')!;
  assert.ok(sharedObjects.includes(objectKey(shared)));
});

test('a removal names what it deletes and leaves, and shared objects go with the last service', () => {
  const ground = zoneWith(recorded);
  const lines = formatServicesApplyPlan(plan(ground, { prune: true }), ground).split('\n');
  assert.match(lines[1]!, /^ {2}delete .*HorizontalPodAutoscaler pair\/pair-api/);
  assert.doesNotMatch(lines[1]!, /shared|zonewright:border/);
  assert.match(lines[3]!, /^ {2}delete +Role pair\/zonewright:border.*ConfigMap pair\/shared/);
  assert.match(lines[4]!, /^ {2}leave +PersistentVolumeClaim pair\/data, which may hold data$/);
});

test('containers cannot take its place before it is a Deployment', () => {
  const stored = recorded['pair-api']!;
  const spec = { ...api, from: { ...api.from!, namespace: 'default' } };
  const services = servicesSchema.parse({ web: { containers: [{ name: 'web', image: 'web:1', port: 80 }] } });
  assert.throws(
    () => plan(zoneWith({ web: { ...stored, spec } }), { services }),
    /"zonewright service restart zone03 web"/,
  );
});

test('a conversion runs no Job and no hook again, so an upgrade refuses a service with a Job', () => {
  const objects = [job('migrate'), hook(object('ServiceAccount', 'migrate'), 'pre-upgrade')];
  const converted = objectsOfUnpackedBundle(JSON.stringify({ objects }), 'pair');
  assert.deepEqual(
    converted.map(({ content }) => [content.kind, hookOf(content)]),
    [['ServiceAccount', undefined]],
  );
  refuseUpgradeWithJobs('zone03', specs);
  const listed = { apiVersion: 'batch/v1', kind: 'Job', name: 'migrate', namespace: 'pair', digest: '' };
  const withJob = { ...api, from: { ...api.from!, objects: [listed] } };
  assert.throws(() => refuseUpgradeWithJobs('zone03', { api: withJob }), /Job "migrate".*service apply FILE/);
});
