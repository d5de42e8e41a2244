/** Reads the size and alarms of a zone's etcd clusters, through its border. */
import type { Client } from '@temporalio/client';
import { ClientError } from '../../connections/errors.ts';
import type { EtcdUsage } from '../../domain/etcd/upkeep.ts';
import { runQueryWorkflow } from '../zones/inspect.ts';

/** @throws {ClientError} if the zone does not respond */
export async function queryEtcdUsage(client: Client, zone: string): Promise<EtcdUsage[]> {
  const usages = await runQueryWorkflow<EtcdUsage[]>(client, 'LookAtEtcd', { zone });
  if (usages !== undefined) return usages;
  throw new ClientError(
    'failed',
    `Cannot read the size of the etcd of zone "${zone}": etcd or the border is not responding`,
    { expectation: `a healthy zone; see "zonewright zone health ${zone}"` },
  );
}
