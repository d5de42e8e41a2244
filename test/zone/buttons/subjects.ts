/** The operations whose buttons are pressed. Those of one group can run side by side. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { good, json, root } from '../../system/cli.ts';
import { machinesOf } from '../../system/machines.ts';
import { OwnZone } from '../own-zone.ts';
import { ZONE } from '../shared-zone.ts';
import { applyArguments } from '../shop.ts';

export const zone = new OwnZone(5);
export const OTHER_ZONE = new OwnZone(15);

export const webFile = (version) =>
  zone.write(
    'web.yml',
    readFileSync(join(root, 'examples/services.yml'), 'utf8')
      .replace('web v1', `web ${version}`)
      .replace('instances: 5', 'instances: 2')
      .replace('available: 4', 'available: 1'),
  );

function recipe(text) {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-recipe-'));
  writeFileSync(join(folder, 'text'), `${text} ${process.pid}\n`);
  const files = [{ to: '/etc/zonewright-text', path: 'text' }];
  writeFileSync(
    join(folder, 'recipe.yaml'),
    JSON.stringify({ name: 'small', instanceType: 't3.small', files }),
  );
  return folder;
}

export const extraWorkers = async () =>
  [...(await machinesOf(ZONE)).keys()].filter((name) => /^worker-([2-9]|\d\d)/.test(name));

/** `events` is about the length of a history without a fault. `command` gets a new version for each round. */
export const GROUPS = [
  [
    { type: 'BakeAmi', events: 290, command: (version) => ['image', 'bake', recipe(version)] },
    { type: 'CreateZone', events: 700, command: () => ['zone', 'create', OTHER_ZONE.file({})] },
    { type: 'EtcdBackupRestore', events: 150, command: () => ['etcd', 'backup', ZONE] },
    {
      type: 'RollingServiceUpdate',
      events: 205,
      command: (version) => ['service', 'roll', ZONE, 'web', '--file', webFile(version), '--soak', '5s'],
    },
    {
      type: 'a release',
      events: 320,
      command: (version) => [...applyArguments(zone, version), '--soak', '5s'],
    },
    { type: 'NodeJoin', events: 240, command: () => ['node', 'join', ZONE, '--role', 'worker'] },
  ],
  [
    {
      type: 'NodeRemove',
      events: 215,
      async command() {
        if ((await extraWorkers()).length === 0)
          await good('node', 'join', ZONE, '--role', 'worker', '--yes');
        return ['node', 'remove', ZONE, (await extraWorkers())[0]];
      },
    },
  ],
];

/** Returns the workflow id. */
export async function start({ command }, version): Promise<string> {
  const words = await command(version);
  const { operation } = await json(...words, '--yes', '--on-failure', 'roll-back', '--detach');
  assert.ok(operation, `${words.join(' ')} has something to do`);
  return operation;
}
