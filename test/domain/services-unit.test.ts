/** Services that run as systemd units on their nodes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { planRoll, formatRollPlan } from '../../domain/plans/service/roll.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { systemdServicePauseContainer } from '../../domain/services/kubernetes/unit.ts';
import { someWorkers } from './workers.ts';

const planOf = (more: object = {}) => {
  const service = {
    num_instances: 2,
    service_credentials: [{ name: 'myservice', enable_client: false }],
    public_endpoints: [{ name: 'myservice', type: 'static', port: 1234 }],
    ...more,
  };
  const spec = parse(servicesSchema, { myservice: service }, 'services.yml')['myservice']!;
  return planRoll({
    zone: 'zone03',
    service: 'myservice',
    spec,
    domain: 'zone03.example.com',
    running: [],
    workers: someWorkers(3),
    options: rollOptionsSchema.parse({}),
    hasServicesAuthority: true,
  });
};

test("a placeholder pod has the unit's port, health check and credentials", () => {
  const plan = planOf({ health: { path: '/healthz' } });
  assert.match(formatRollPlan(plan), /unit +myservice@\.service of the machines' image/);
  assert.deepEqual([plan.next.count, plan.definition.port, plan.definition.containers], [2, 1234, undefined]);
  const { metadata, spec } = plan.object.spec.template;
  assert.equal((metadata.labels as Record<string, string>)['zonewright.dev/unit'], 'true');
  const [placeholder = assert.fail(), ...others] = spec.containers;
  assert.equal(others.length, 0);
  assert.deepEqual(placeholder.ports, [{ name: 'serve', containerPort: 1234 }]);
  const { readinessProbe: probe } = placeholder;
  assert.deepEqual(probe && 'httpGet' in probe && probe.httpGet, { path: '/healthz', port: 1234 });
  assert.match(spec.volumes[0]?.hostPath.path ?? '', /credentials\/myservice\/[0-9a-f]{12}\/user-0$/);
  assert.deepEqual(placeholder.volumeMounts, [
    { name: spec.volumes[0]?.name, mountPath: '/etc/credentials', readOnly: true },
  ]);
});

test("a unit's port can also come from a monitoring endpoint or a health check", () => {
  assert.equal(planOf({ public_endpoints: [], monitoring_endpoints: [{ port: 9 }] }).definition.port, 9);
  assert.equal(planOf({ public_endpoints: [], health: { port: 8 } }).definition.port, 8);
});

test('after SIGTERM, the placeholder keeps running until the unit closes its port', async (context) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const [program = '', ...args] = systemdServicePauseContainer((server.address() as AddressInfo).port)
    .args as readonly string[];
  const placeholder = spawn(program, args, { detached: true, stdio: 'ignore' });
  context.after(() => {
    server.close();
    process.kill(-(placeholder.pid ?? assert.fail()), 'SIGKILL');
  });
  const ended = once(placeholder, 'exit');
  await sleep(300);
  placeholder.kill('SIGTERM');
  assert.equal(await Promise.race([ended, sleep(700)]), undefined);
  server.close();
  assert.deepEqual(await Promise.race([ended, sleep(5_000)]), [0, null]);
});
