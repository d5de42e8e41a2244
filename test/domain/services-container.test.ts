/** What containers are given beside their image. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { statefulSet } from '../../domain/services/kubernetes/objects.ts';
import { serviceShapeOf, serviceVersionOf } from '../../domain/services/kubernetes/shape.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';

const shaped = (more: object = {}) => {
  const containers = [{ name: 'app', image: 'app:1', port: 80, ...more }];
  return serviceShapeOf(parse(servicesSchema, { web: { containers } }, 'services.yml')['web']!);
};
const made = (more: object = {}) => {
  const set = statefulSet({ service: 'web', generation: 1, version: 'v', first: 1, shape: shaped(more) });
  return set.spec.template.spec.containers[0]!;
};

test('variables stand behind those that say which instance it is, in an order of their own', () => {
  const { env } = made({ environment: { Z: 'last', PORT: 8080, A: '' } });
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

test('processors are kept free, memory is kept free and limited', () => {
  assert.deepEqual(made({ resources: { cpu: 0.5, memory: '256Mi' } }).resources, {
    requests: { cpu: '0.5', memory: '256Mi' },
    limits: { memory: '256Mi' },
  });
  assert.deepEqual(made({ resources: { cpu: '500m' } }).resources, { requests: { cpu: '500m' } });
  assert.equal(made().resources, undefined);
});

test('another environment or share is another version; without either it is as it always was', () => {
  const first = serviceVersionOf(shaped());
  for (const more of [{ environment: { A: '1' } }, { resources: { cpu: 1 } }])
    assert.notEqual(serviceVersionOf(shaped(more)), first);
  assert.equal(serviceVersionOf(shaped({ environment: undefined })), first);
});

for (const [more, message] of [
  [{ environment: { 'A-B': '1' } }, /environment.*expected a key that is the name of a variable/],
  [{ environment: { ZONEWRIGHT_INSTANCE: '1' } }, /ZONEWRIGHT_… say which instance it is/],
  [{ environment: { A: 1.5 } }, /environment\.A: 1\.5 — expected text, in quotes/],
  [{ environment: { A: true } }, /environment\.A: true — expected text, in quotes/],
  [{ resources: { cpu: 'much' } }, /resources\.cpu: "much" — expected processors, e\.g\. 0\.5/],
  [{ resources: { memory: 512 } }, /resources\.memory: 512 — expected memory, e\.g\. "256Mi"/],
  [{ resources: { gpu: 1 } }, /resources\.gpu: 1 — expected no such key/],
] as const)
  test(`${JSON.stringify(more)} is refused`, () => {
    assert.throws(
      () => shaped(more),
      (error) => error instanceof InvalidInput && (message.test(error.message) || assert.fail(error.message)),
    );
  });
