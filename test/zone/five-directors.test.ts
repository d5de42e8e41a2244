/** Five directors, which have names in DNS: the zone outlives two of them. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { inside, kubectl, powerCut } from '../system/machines.ts';
import { run, until } from '../system/person.ts';
import { OwnZone } from './own-zone.ts';

suite('a zone of five directors', { timeout: 1_800_000 }, () => {
  const zone = new OwnZone(2);
  before(() => zone.create({ 'director.count': 5, api: { by: 'dns', from: ['192.168.0.0/16'] } }));
  after(() => zone.destroy());

  test('the API answers by the name of all, and by that of a slot', async () => {
    await zone.heals();
    const border = await zone.machine('border-0');
    for (const name of ['director', 'director-4']) {
      const server = `--server=https://${name}.${zone.domain}:6443`;
      assert.equal(await kubectl(border, server, 'get', '--raw', '/readyz'), 'ok');
    }
    const [address] = (await inside(border, 'getent', 'hosts', `director-4.${zone.domain}`)).split(' ');
    assert.equal(address, (await zone.machine('director-4')).privateIp);
  });

  test('two lose their power: etcd answers, and no third is removed', async () => {
    for (const name of ['director-0', 'director-1']) await powerCut(await zone.machine(name));
    const border = await zone.machine('border-0');
    const ask = () => kubectl(border, '--request-timeout=8s', 'get', 'namespace', 'default');
    assert.match(await until('the API to answer', 60, ask), /Active/);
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
    assert.match(await ask(), /Active/);
  });
});
