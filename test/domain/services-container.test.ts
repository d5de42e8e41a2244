/** The environment variables and resources of containers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { servicePodSettingsOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';

const shapeWith = (more: object = {}) => {
  const containers = [{ name: 'app', image: 'app:1', port: 80, ...more }];
  return servicePodSettingsOf(parse(servicesSchema, { web: { containers } }, 'services.yml')['web']!);
};
const containerWith = (more: object = {}) => {
  const set = statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape: shapeWith(more) });
  return set.spec.template.spec.containers[0]!;
};

test("the service's variables follow the ZONEWRIGHT_ variables, sorted by name", () => {
  const { env } = containerWith({ environment: { Z: 'last', PORT: 8080, A: '' } });
  assert.deepEqual(
    env.map(({ name }) => name),
    ['ZONEWRIGHT_SERVICE', 'ZONEWRIGHT_INSTANCE', 'ZONEWRIGHT_NODE', 'ZONEWRIGHT_ADDRESS', 'A', 'PORT', 'Z'],
  );
  assert.deepEqual(env.slice(-2), [
    { name: 'PORT', value: '8080' },
    { name: 'Z', value: 'last' },
  ]);
  const number = { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } };
  assert.deepEqual(env[1], { name: 'ZONEWRIGHT_INSTANCE', valueFrom: number });
});

test('cpu sets a request, and memory sets both a request and a limit', () => {
  assert.deepEqual(containerWith({ resources: { cpu: 0.5, memory: '256Mi' } }).resources, {
    requests: { cpu: '0.5', memory: '256Mi' },
    limits: { memory: '256Mi' },
  });
  assert.deepEqual(containerWith({ resources: { cpu: '500m' } }).resources, { requests: { cpu: '500m' } });
  assert.equal(containerWith().resources, undefined);
});

test('environment and resources change the version only if they are set', () => {
  const first = serviceVersionOf(shapeWith());
  for (const more of [{ environment: { A: '1' } }, { resources: { cpu: 1 } }])
    assert.notEqual(serviceVersionOf(shapeWith(more)), first);
  assert.equal(serviceVersionOf(shapeWith({ environment: undefined })), first);
});

for (const [more, message] of [
  [{ environment: { 'A-B': '1' } }, /environment.*expected a key that is the name of a variable/],
  [{ environment: { ZONEWRIGHT_INSTANCE: '1' } }, /the prefix ZONEWRIGHT_ is reserved/],
  [{ environment: { A: 1.5 } }, /environment\.A: 1\.5 — expected text, in quotes/],
  [{ environment: { A: true } }, /environment\.A: true — expected text, in quotes/],
  [{ resources: { cpu: 'much' } }, /resources\.cpu: "much" — expected CPU cores, e\.g\. 0\.5/],
  [{ resources: { memory: 512 } }, /resources\.memory: 512 — expected memory, e\.g\. "256Mi"/],
  [{ resources: { gpu: 1 } }, /resources\.gpu: 1 — expected no such key/],
] as const)
  test(`${JSON.stringify(more)} is refused`, () => {
    assert.throws(
      () => shapeWith(more),
      (error) => error instanceof InvalidInput && (message.test(error.message) || assert.fail(error.message)),
    );
  });
