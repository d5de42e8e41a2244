import { Context } from '@temporalio/activity';
import { DRAIN_LOCKS_PREFIX } from '../../domain/discovery/keys.ts';
import { NotYet } from '../../domain/errors.ts';
import type { EtcdAccess } from '../cloud/etcd/client.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';

/** How long a killed Temporal worker keeps a lock. */
const TTL_SECONDS = 20;
const TRIES = 50;
const PAUSE_MS = 100;

/**
 * Runs a few requests while no other drain does so under the same name, on any border. One operation can drain many
 * nodes at once, so the zone lock does not separate them.
 *
 * @throws {NotYet} if the lock stays taken
 */
export async function withDrainLock<T>(
  discovery: EtcdAccess,
  name: string,
  run: () => Promise<T>,
): Promise<T> {
  const key = DRAIN_LOCKS_PREFIX + name;
  const { ID } = await withDiscoveryEtcd(discovery, ({ leaseClient }) =>
    leaseClient.leaseGrant({ TTL: TTL_SECONDS }),
  );
  try {
    for (let tries = 0; tries < TRIES; tries++) {
      const { succeeded } = await withDiscoveryEtcd(discovery, ({ kv }) =>
        kv.txn({
          compare: [{ key: Buffer.from(key), target: 'Create', result: 'Equal', create_revision: 0 }],
          success: [{ request_put: { key: Buffer.from(key), lease: ID } }],
          failure: [],
        }),
      );
      if (succeeded) return await run();
      await Context.current().sleep(PAUSE_MS);
    }
    throw new NotYet(`waiting for another drain to release "${key}"`, PAUSE_MS);
  } finally {
    // If this fails, the lease expires.
    await withDiscoveryEtcd(discovery, ({ leaseClient }) => leaseClient.leaseRevoke({ ID })).catch(
      () => undefined,
    );
  }
}
