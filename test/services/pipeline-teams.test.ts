/** Several teams release to one zone through the zone proxy. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { untilValue } from '../waiting.ts';
import { runTool } from './applications.ts';
import { application, asYaml, object } from './manifest-fixtures.ts';
import { bucket, startTeam } from './pipeline-fixture.ts';

const ID = 'services-zone03';
const cleanUps = [];
const opened = [];
let team;

function applyFile(...documents) {
  const file = join(team.folder, `${randomUUID()}.yml`);
  writeFileSync(file, asYaml(documents));
  return `service apply ${file} --soak 0s`;
}

const service = (tag, more = {}) => ({
  num_instances: 1,
  drain_seconds: 1,
  containers: [{ name: 'web', image: `web:${tag}`, port: 8080 }],
  ...more,
});
const apply = (name, tag, more = {}) => applyFile({ [name]: service(tag, more) });
const images = () =>
  runTool(team.zone, 'kubectl', ['get', 'statefulsets', '-n=default', '-o=jsonpath={..containers[0].image}']);
const handle = (id) => team.temporal.client.workflow.getHandle(id);
const ended = (id) =>
  handle(id)
    .result()
    .then(
      () => 'done',
      (error) => error.cause.message,
    );
const explained = (id, holds) => untilValue(() => handle(id).query('explain'), holds, 60, 300);

async function start(user, line) {
  const id = JSON.parse(await team.good(user, `${line} --detach --json`)).operation;
  opened.push(id);
  return id;
}

async function ask(user, line) {
  const id = await start(user, `${line} --ask`);
  await explained(id, ({ question }) => question !== undefined);
  return id;
}

async function approve(user, id) {
  await team.good(user, `op approve ${id}`);
  return ended(id);
}

async function refused(user, line, expected) {
  const { code, stderr } = await team.run(user, line);
  assert.match(stderr, expected);
  assert.equal(code, 3);
}

before(async () => {
  team = await startTeam((cleanUp) => cleanUps.unshift(cleanUp));
  for (const user of ['bob', 'push', 'lead']) await team.good(user, `context login --bucket ${bucket}`);
  await team.good('bob', `${applyFile({ hello: service(1), bank: service(1) })} --yes`);
});
afterEach(async () => {
  for (const id of opened.splice(0)) await Promise.allSettled([handle(id).cancel(), ended(id)]);
});
after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
});

test('an open apply does not block another service, whose release does not outdate its plan', async () => {
  assert.equal(await ask('bob', apply('bank', 2)), ID);
  assert.equal(await ask('push', apply('hello', 2)), `${ID}_hello`);
  await refused('push', `${apply('hello', 3)} --yes`, /already running/);
  assert.equal(await approve('bob', `${ID}_hello`), 'done');
  assert.equal(await approve('bob', ID), 'done');
  assert.equal(await images(), 'web:2 web:2');
});

test("a service's approver reads, aborts and approves its releases", async () => {
  await ask('push', apply('hello', 4));
  assert.match(await team.good('lead', `op explain ${ID}`), /"web:4"/);
  await team.good('lead', `op abort ${ID} --yes`);
  await ended(ID);
  assert.equal(await approve('lead', await ask('bob', apply('hello', 4))), 'done');
});

test('an approver needs the right for every service of a release', async () => {
  await ask('bob', applyFile({ hello: service(5), bank: service(5) }));
  for (const line of [`op approve ${ID}`, `op abort ${ID} --yes`])
    await refused('lead', line, /does not let lead/);
});

test('a queued apply waits for the lock, and plans from what the apply before it has left', async () => {
  await start('push', `${apply('hello', 6).replace('--soak 0s', '--soak 10m')} --yes`);
  await untilValue(images, (text) => text.includes('web:6'), 60, 500);
  const queued = await start('push', `${apply('hello', 6)} --queue --yes`);
  await explained(queued, (status) => JSON.stringify(status).includes(`held by ${ID}`));
  await refused('push', `${apply('hello', 7)} --queue --yes`, /already running/);
  await team.good('push', `op abort ${ID} --yes`);
  assert.equal(await ended(queued), 'done');
  assert.match(await images(), /^web:\d web:6$/);
});

test('a queued apply deletes only the objects that its plan showed', async () => {
  const shop = (...more) => `${applyFile(...application('shop'), ...more)} --namespace shop`;
  const first = await ask('bob', shop(object('ConfigMap', 'added', { data: { a: 'b' } })));
  const queued = await ask('bob', `${shop()} --queue`);
  assert.deepEqual([first, queued], [`${ID}-shop`, `${ID}-shop_next`]);
  assert.equal(await approve('bob', first), 'done');
  assert.match(await approve('bob', queued), /Cannot delete ConfigMap shop\/added/);
});

test('a queued removal follows a roll', async () => {
  const roll = await ask('bob', 'service restart zone03 bank --soak 0s');
  const removal = await ask('bob', 'service rm zone03 bank --queue');
  for (const id of [roll, removal]) assert.equal(await approve('bob', id), 'done');
  assert.match(await images(), /^web:\d$/);
});

test("a confined approval does not cover undoing an administrator's later change", async () => {
  const containers = [{ name: 'web', image: 'web:8', port: 8080, docker_options: '--read-only' }];
  const first = await ask('bob', apply('hello', 8, { containers }));
  const queued = await ask('bob', `${apply('hello', 9)} --queue`);
  assert.equal(await approve('bob', first), 'done');
  assert.match(await approve('lead', queued), /needs another approval/);
});
