/** Which services of 0.4.0, which have no application, `service apply FILE --prune` counts as the file's own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serializeServicesSpec, servicesKey } from '../../domain/services/spec/spec.ts';
import { revisionsKey } from '../../domain/services/state/revisions.ts';
import {
  findDroppedServices,
  unprunedServicesNotes,
} from '../../planning/compat/stateful-set-manifests/pruning.ts';
import { deployment, read, readAsStatefulSets } from '../services/manifest-fixtures.ts';
import { memoryCloud } from './memory-cloud.ts';

const AT = '2026-02-01T11:00:00.000Z';

/** @param applies each has the Deployments of its file, and the services that it changed */
async function zoneAfter(...applies) {
  const [{ clients, put }, recorded, revisions] = [memoryCloud(), {}, {}];
  for (const [at, { file, changes = file, isUpgrade, keys }] of applies.entries()) {
    const services = await readAsStatefulSets(file.map((name) => deployment(name)));
    Object.assign(services[file[0]], keys);
    const [{ digest, text }, operation] = [serializeServicesSpec(services), `services-zone03.0000000${at}`];
    put(servicesKey(digest), text);
    put(
      `operations/${operation}/1.json`,
      JSON.stringify({ input: { services: digest, ...(!isUpgrade && { changes }) } }),
    );
    for (const name of changes) {
      recorded[name] = { spec: services[name] };
      (revisions[name] ??= []).push({
        ...recorded[name],
        revision: at + 1,
        version: 'v',
        actor: 'ada',
        reason: '',
        operation,
        at: AT,
      });
      put(
        revisionsKey('zone03', name),
        JSON.stringify({ format: 1, zoneCreatedAt: AT, revisions: revisions[name] }),
      );
    }
  }
  const state = { zone: 'zone03', zoneCreatedAt: AT, recorded };
  return {
    state,
    clients,
    dropped: async (one, options) => findDroppedServices(clients, 'store', state, await read([one], options)),
  };
}

test('a Deployment that has left its file is pruned, and those of other files are only named', async () => {
  const zone = await zoneAfter(
    { file: ['web'] },
    { file: ['web', 'mail'], changes: ['mail'] },
    { file: ['bank'] },
  );
  assert.deepEqual(await zone.dropped(deployment('web')), ['mail']);
  assert.deepEqual(await zone.dropped(deployment('web'), { namespace: 'other' }), []);
  assert.deepEqual(await zone.dropped(deployment('new')), []);
  assert.match(unprunedServicesNotes(zone.state, ['web', 'mail']).join(), /does not stop bank, which/);
});

test('a renamed Deployment is pruned, but not another program with the same labels', async () => {
  const [zone, labels] = [await zoneAfter({ file: ['web', 'mail'] }), { app: 'web' }];
  assert.deepEqual(await zone.dropped(deployment('front', { labels, tag: '2' })), ['web', 'mail']);
  assert.deepEqual(await zone.dropped(deployment('front', { labels }), { namespace: 'other' }), []);
  for (const container of [{ args: ['consume'] }, { command: ['consume'] }, { image: 'consumer:1' }])
    assert.deepEqual(await zone.dropped(deployment('front', { labels, container })), []);
});

test('a service stays if it has moved to another file, or was applied by an upgrade or a services file', async () => {
  const [file, keys] = [['web', 'mail'], { public_endpoints: [{ name: 'web', port: 8080, scheme: 'http' }] }];
  for (const applies of [[{ file }, { file: ['mail'] }], [{ file, isUpgrade: true }], [{ file, keys }]])
    assert.deepEqual(await (await zoneAfter(...applies)).dropped(deployment('web')), []);
});

test('a user who may not read the records still gets a plan', async () => {
  const zone = await zoneAfter({ file: ['web', 'mail'] });
  zone.clients.s3.send = () => Promise.reject(Object.assign(new Error('denied'), { name: 'AccessDenied' }));
  assert.deepEqual(await zone.dropped(deployment('web')), []);
});
