/** The commands for an application without a Deployment, with a zone store and an approval policy. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { runTool } from './applications.ts';
import { asYaml, deployment, service, workload } from './manifest-fixtures.ts';
import { bucket, startTeam } from './pipeline-fixture.ts';

const cleanUps = [];
let team;
before(async () => {
  team = await startTeam((cleanUp) => cleanUps.unshift(cleanUp));
  for (const user of ['bob', 'push']) await team.good(user, `context login --bucket ${bucket}`);
});
after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
});

function apply(objects) {
  const file = join(team.folder, `${randomUUID()}.yml`);
  writeFileSync(file, asYaml(objects));
  return `service apply ${file} --namespace shop --soak 0s --yes`;
}
const version = (tag) => [workload('StatefulSet', 'db', { tag, spec: { replicas: 1 } }), service('db')];
const images = () =>
  runTool(team.zone, 'kubectl', ['get', 'sts,deploy', '-n=shop', '-o=jsonpath={..containers[0].image}']);

async function fails(user, line, expected) {
  const { code, stderr } = await team.run(user, line);
  assert.match(stderr, expected);
  assert.notEqual(code, 0);
}

test('a confined user releases it and rolls it back, and cannot widen it', async () => {
  await team.good('bob', `${apply(version('1'))} --application shop`);
  await team.good('push', apply(version('2')));
  assert.match(await team.good('bob', 'service list zone03'), /shop +StatefulSet db +\w{12} +web:2/);
  assert.match(await team.good('bob', 'service show zone03 shop'), /StatefulSet +shop +db +web:2/);
  assert.match(await team.good('bob', 'service history zone03 shop'), /"web:1" → "web:2"/);
  await team.good('push', 'service rollback zone03 shop --yes');
  assert.equal(await images(), 'web:1');
  await fails('push', apply([...version('1'), deployment('front')]), /Cannot plan.*touches service "front"/);
  await fails('push', apply([workload('StatefulSet', 'other')]), /Cannot plan.*approval policy/);
  await fails('bob', 'service scale zone03 shop 2 --yes', /This application has none/);
});

test('a rollback takes its first Deployment away, and empty input removes nothing', async () => {
  await team.good('bob', apply([...version('2'), deployment('front')]));
  assert.match(await team.good('bob', 'service list zone03'), /^(?![^]*StatefulSet)[^]*front \(shop\)/);
  await team.good('bob', 'service rollback zone03 shop --yes');
  assert.equal(await images(), 'web:1');
  for (const objects of [[], [{ apiVersion: 'v1', kind: 'List', items: [] }]])
    await fails('bob', `${apply(objects)} --prune --application shop`, /\.yml/);
  assert.match(await team.good('bob', 'service rm zone03 shop --yes'), /shop removed/);
  assert.match(await team.good('bob', 'service list zone03'), /No services/);
});
