/** Removes a node whose service allows no eviction. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { good, root, until } from '../../system/cli.ts';
import { kubectl } from '../../system/machines.ts';
import type { OwnZone } from '../own-zone.ts';

export function testDrain(zone: OwnZone): void {
  const get = async (kind: string) =>
    JSON.parse(
      await kubectl(
        await zone.machine('border-0'),
        'get',
        kind,
        '-l',
        'zonewright.dev/service=web',
        '-o',
        'json',
      ),
    ).items;
  const names = async () => (await get('pods')).map(({ metadata }) => metadata.name).join(' ');

  test('with the default min_available, a node is replaced without a question or a failed request', async (t) => {
    const pods = await get('pods');
    const before = await names();
    const text = readFileSync(join(root, 'examples/services.yml'), 'utf8')
      .replace('instances: 5', `instances: ${pods.length}`)
      .replace('  min_available: 4\n', '');
    await good(
      'service',
      'apply',
      zone.write('strict.yml', text),
      '--zone',
      zone.name,
      '--yes',
      '--soak',
      '1s',
    );
    t.after(() => zone.serve(pods.length));
    await until(
      'the budget to allow no eviction',
      30,
      async () => (await get('pdb'))[0].status.disruptionsAllowed === 0,
    );
    const [instanceId] = pods[0].spec.nodeName.split('.');
    const { stdout } = await good('node', 'remove', zone.name, instanceId, '--plan');
    assert.match(stdout, /a surge pod on another node first takes over from:\n {2}default\/web-/);
    assert.doesNotMatch(stdout, /disruption budget web/);

    const load = zone.load();
    t.after(() => load.stop());
    await good('node', 'replace', zone.name, instanceId, '--yes', '--drain-deadline', '90s');
    await until('only the recorded instances to run', 30, async () => (await names()) === before);
    const { failed, errors, answers } = await load.stop();
    assert.deepEqual([failed, errors], [0, {}]);
    assert.match(Object.keys(answers).join(' '), /web-g0\d+-9/, 'a surge pod has served');
  });
}
