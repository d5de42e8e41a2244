/** Restores across changes to services, and with a worker node that is cut off. Two restores return the director to its slot. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { awsProxy, good, json, until } from '../system/cli.ts';
import { isReady, nodes } from '../system/machines.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import { fileOf, follow, removeAll, roll, ROLL, services, versionFile, waitForStep } from './web-service.ts';

let machines;
before(async () => {
  machines = await sharedZone();
});
const border = () => machines.get('border-0');
after(() => removeAll(border()));

const apply = (file, ...more) =>
  good('service', 'apply', file, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
const backUp = async () => (await json('etcd', 'backup', ZONE)).result.backup;
const restore = async (backup) =>
  (await json('etcd', 'restore', ZONE, backup, '--yes', '--on-failure', 'keep')).result;
const get = () =>
  fetch(`http://${border().publicIp}/web/`, { headers: { connection: 'close' } }).then((response) =>
    response.text(),
  );
const versions = async () => [
  ...new Set((await Promise.all(Array.from({ length: 12 }, get))).map((text) => text.split(' ')[1])),
];

test('a backup from the middle of a roll brings back a removed service, in its committed version', async () => {
  await apply(versionFile('v1'));
  await roll(versionFile('uncommitted'), '--soak', '10m', '--detach');
  await waitForStep('watch');
  const backup = await backUp();
  await good('op', 'abort', ROLL, '--yes');
  await follow();
  await apply(
    fileOf('other', (text) => text.replaceAll('web', 'other')),
    '--prune',
  );
  await restore(backup);
  assert.deepEqual(
    [await versions(), (await services()).services.map(({ service }) => service)],
    [['v1'], ['web']],
  );
});

test('a restore ends although a node is cut off, and a version that it has removed can be applied again', async (t) => {
  const setLink = (up) => awsProxy().links([machines.get('worker-1').id], up);
  const untilReady = (count) =>
    until(`${count} ready nodes`, 180, async () => (await nodes(border())).filter(isReady).length === count);
  t.after(() => setLink(true));
  await setLink(false);
  await untilReady(1);
  const backup = await backUp();
  await setLink(true);
  await untilReady(2);
  await apply(versionFile('v2'));
  await setLink(false);
  assert.deepEqual((await restore(backup)).down, ['worker-1']);
  await until('v1 to answer', 60, async () => (await versions()).join() === 'v1');
  await setLink(true);
  await untilReady(2);
  await apply(versionFile('v2'));
  assert.deepEqual(await versions(), ['v2']);
});
