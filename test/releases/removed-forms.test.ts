/** Each form that 0.7.0 accepted and this release does not is refused by name, and never ignored. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { parse } from '../../domain/input/parse.ts';
import { operations } from '../../domain/operations.ts';
import { servicesFromDocument } from '../../planning/services/read-services.ts';
import { zoneSpecFromDocument } from '../../planning/zones/read-spec.ts';
import { runInProcess } from '../clients/cli/in-process.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { RELEASES } from './surface.ts';

for (const [line, message] of [
  ['op skip join-zone03', /unknown command 'skip'/],
  ['op list --state done', /'done' is invalid/],
  ['service list --zone zone03', /unknown option '--zone'/],
])
  test(`"${line}" is refused`, async () => {
    const { code, stderr } = await runInProcess(...line.split(' '));
    assert.equal(code, 2);
    assert.match(stderr, message);
  });

const APP = { name: 'app', image: 'app:1', port: 80 };

for (const [type, change, message] of [
  ['NodeJoin', (input) => (input.under = 'create-zone03'), /under: .*no such key/],
  ['BakeAmi', ({ content }) => (content.rootDevice = '/dev/xvda'), /content\.rootDevice: .*no such key/],
  ['BakeAmi', ({ content }) => (content.recipe.test = {}), /content\.recipe\.test: .*no such key/],
  ['ApplyServices', (input) => (input.services = { web: { containers: [APP] } }), /services: /],
] as const)
  test(`an input of ${type} is refused with ${message.source}`, () => {
    const input = JSON.parse(readFileSync(join(RELEASES, `0.7.0/inputs/${type}.json`), 'utf8'));
    change(input);
    assert.throws(() => parse(operations[type].input, input, 'the input'), message);
  });

test('a services file is refused for a refused Docker option, and for a service that runs nothing', async () => {
  const read = (web) => servicesFromDocument({ web }, 'services.yml');
  await assert.rejects(
    read({ containers: [{ ...APP, docker_options: '--privileged' }] }),
    /docker_options: "--privileged" .*control of its node/,
  );
  await assert.rejects(read({ num_instances: 2 }), /web.*container/);
});

test('a service that is named like a machine is accepted, with a warning about its DNS name', async () => {
  const warnings = [];
  const services = await withWarningsSentTo(
    (line) => warnings.push(line),
    () => servicesFromDocument({ worker: { containers: [APP] } }, 'services.yml'),
  );
  assert.deepEqual(Object.keys(services), ['worker']);
  assert.match(warnings.join(), /^warning: .*does not get the DNS name worker\.zone\.local/);
});

test('a zone file is refused for a "spot:" without a value', async () => {
  const document = { ...zoneSpec(), workers: [{ instanceType: 't3.medium', count: 1, spot: null }] };
  await assert.rejects(zoneSpecFromDocument(document, 'zone.yaml'), /workers\[0\]\.spot: /);
});
