import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { createZoneLockCheckCache } from '../../activities/cloud/fences.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { ResourceHandlers } from '../../activities/runtime/handler-types.ts';
import {
  createActivities,
  createAwsHandlers,
  createPkiActivities,
  createPkiHandlers,
} from '../../activities/index.ts';
import { createZoneActivities, createZoneHandlers } from '../../activities/zone.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { kinds, PKI_KINDS, KINDS_HANDLED_ON_BORDER, type Kind } from '../../domain/resources/index.ts';

const clients = createAwsClients({ region: 'eu-west-1', requestTimeoutMs: 1_000 });
const settings = {
  bucket: 'store',
  consistencyWindowMs: 1,
  pollMs: 1,
  requestTimeoutMs: 1,
  dns: new DnsLookup(),
};
const files = { caFile: 'ca.crt', certFile: 'a.crt', keyFile: 'a.key' };
const access = {
  kubernetes: { server: 'https://127.0.0.1:6443', ...files },
  etcd: { endpoints: ['https://127.0.0.1:2379'], ...files },
  discovery: { endpoints: ['https://127.0.0.1:2389'], ...files },
  backups: { s3: clients.s3, scratch: { folder: '/nonexistent', etcd: 'etcd', etcdutl: 'etcdutl' } },
};

suite('the activity registry', () => {
  const hosted = {
    aws: Object.keys(createActivities(clients, settings)),
    pki: Object.keys(createPkiActivities(clients, settings)),
    zone: Object.keys(
      createZoneActivities(access, { ...settings, permits: createZoneLockCheckCache(undefined) }),
    ),
  };

  test('registers the four activities of every resource kind on exactly one task queue, by privilege', () => {
    const queueOf = (kind: Kind) =>
      (PKI_KINDS as readonly Kind[]).includes(kind)
        ? 'pki'
        : (KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind)
          ? 'zone'
          : 'aws';
    for (const kind of kinds) {
      for (const verb of ['create', 'delete', 'describe', 'ready']) {
        const queues = Object.entries(hosted).filter(([, names]) => names.includes(`${kind}.${verb}`));
        assert.deepEqual(
          queues.map(([queue]) => queue),
          [queueOf(kind)],
          `${kind}.${verb}`,
        );
      }
    }
  });

  test('registers no name twice', () => {
    const names = Object.values(hosted).flat();
    assert.deepEqual(
      names.filter((name, at) => names.indexOf(name) !== at),
      [],
    );
  });

  test('has a handler for every resource kind, and each declares how to find its leftovers', () => {
    const handlers: ResourceHandlers = {
      ...createAwsHandlers(clients, settings),
      ...createPkiHandlers(clients, settings),
      ...createZoneHandlers(access, settings),
    };
    assert.deepEqual(Object.keys(handlers).toSorted(), kinds.toSorted());
    for (const handler of Object.values(handlers)) {
      assert.ok(handler.leftovers === 'with its parent' || typeof handler.leftovers === 'function');
    }
  });
});
