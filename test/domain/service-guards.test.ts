/** A service cannot impersonate a machine, or mount a folder that the zone does not allow. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { zoneDnsRecordEntries } from '../../domain/discovery/names.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  buildChangeRequest,
  planServiceChangeOrThrow,
  type ServiceChange,
} from '../../domain/plans/service/change.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const APP = { name: 'app', image: 'app:1', port: 80 };
const manifest = activeZone().manifest!;

interface PlanOptions {
  readonly hostVolumes?: string[];
}

function plan(service: string, described: object, { hostVolumes }: PlanOptions = {}): ServiceChange {
  const spec = parse(servicesSchema, { [service]: described }, 'services.yml')[service]!;
  const ground = zoneStateOf({ ...manifest, spec: { ...manifest.spec, hostVolumes } }, undefined);
  const desired = { service, spec, options: rollOptionsSchema.parse({}) };
  return planServiceChangeOrThrow(buildChangeRequest(ground, desired, undefined));
}

test('a service that is named like a machine role cannot impersonate those machines', () => {
  const service = { containers: [APP] };
  assert.equal(plan('router', service).service, 'router');
  assert.throws(
    () => plan('worker', { ...service, service_credentials: [{ name: 'a' }] }),
    /no "service_credentials"/,
  );
  const machines = [{ name: 'worker-0', instanceId: 'i-0a', privateIp: '10.0.0.1' }];
  const views = new Map([['worker', { hosts: { 1: '10.1.0.1:80' } }]]) as never;
  const records = zoneDnsRecordEntries(
    machines,
    views,
    new Map([['worker', { containers: { app: 80, 0: 81 } }]]),
  );
  const ofService = [...records].filter(([, record]) => record.includes('10.1.0.1')).map(([key]) => key);
  assert.deepEqual(ofService, ['/skydns/local/zone/worker-app/1']);
});

test("a volume outside the usual folders needs hostVolumes in the zone's file", () => {
  const mounting = (source: string, target: string): object => ({
    containers: [{ ...APP, volumes: { [source]: target } }],
  });
  const refusal = /"hostVolumes" in the zone's file allows others/;
  const hostVolumes = ['/var/log/app'];
  assert.throws(() => plan('web', mounting('/var/log/app', '/logs')), refusal);
  assert.throws(() => plan('web', mounting('/usr/lib/systemd/system', '/units:rw')), refusal);
  assert.throws(() => plan('web', mounting('/var/log/application', '/logs'), { hostVolumes }), refusal);
  assert.throws(
    () => plan('web', mounting('/etc/kubernetes', '/k'), { hostVolumes: ['/etc'] }),
    /neither in nor above/,
  );
  assert.equal(plan('web', mounting('/var/log/app/web', '/logs:rw'), { hostVolumes }).service, 'web');
});

test('zone update changes hostVolumes without replacing a machine', () => {
  const request = { spec: { ...manifest.spec, hostVolumes: ['/var/log/app'] }, imageId: manifest.imageId };
  assert.deepEqual(planUpdate(manifest, request, () => '').moves, []);
});
