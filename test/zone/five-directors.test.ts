/** A zone with five directors that have DNS names survives the loss of two. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { inside, kubectl, powerCut } from '../system/machines.ts';
import { run, until } from '../system/cli.ts';
import { OwnZone } from './own-zone.ts';

suite('a zone of five directors', { timeout: 1_800_000 }, () => {
  const zone = new OwnZone(2);
  before(() => zone.create({ 'director.count': 5, api: { by: 'dns', from: ['192.168.0.0/16'] } }));
  after(() => zone.destroy());

  test("serves the API at the directors' shared name and at the name of one slot", async () => {
    await zone.waitUntilHealthy();
    const border = await zone.machine('border-0');
    for (const name of ['director', 'director-4']) {
      const server = `--server=https://${name}.${zone.domain}:6443`;
      assert.equal(await kubectl(border, server, 'get', '--raw', '/readyz'), 'ok');
    }
    const [address] = (await inside(border, 'getent', 'hosts', `director-4.${zone.domain}`)).split(' ');
    assert.equal(address, (await zone.machine('director-4')).privateIp);
  });

  test('keeps serving when two lose power, and refuses to remove a third', async () => {
    for (const name of ['director-0', 'director-1']) await powerCut(await zone.machine(name));
    const border = await zone.machine('border-0');
    const getNamespace = () => kubectl(border, '--request-timeout=8s', 'get', 'namespace', 'default');
    assert.match(await until('the API to answer', 60, getNamespace), /Active/);
    const { stderr } = await run(
      'node',
      'remove',
      zone.name,
      'director-2',
      '--yes',
      '--on-failure',
      'roll-back',
    );
    assert.match(stderr, /quorum/);
    assert.match(await getNamespace(), /Active/);
  });
});
