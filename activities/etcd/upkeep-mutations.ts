import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { DEFRAGMENT_MS, type EtcdDatabaseSize } from '../../domain/etcd/upkeep.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { connectEtcd, withEtcdVoters, type EtcdAccess, type EtcdAccessLookup } from '../cloud/etcd/client.ts';
import { listMembers } from '../cloud/etcd/members.ts';
import { readMemberUsage } from '../cloud/etcd/usage.ts';
import { asActivity } from '../runtime/failures.ts';
import { readHealthyEtcdUsage } from './upkeep-queries.ts';

export interface DefragmentInput {
  readonly cluster: EtcdCluster;
  /** The member's id. */
  readonly id: string;
  /** First discard the history before this revision. */
  readonly compactTo?: string;
  /** Do not wait for members that do not respond. */
  readonly skipDown?: boolean;
}

export interface DisarmInput {
  readonly cluster: EtcdCluster;
  /** The kinds of alarm to clear, such as `NOSPACE`. */
  readonly alarms: readonly string[];
}

export const etcdUpkeepMutations = (etcdFor: EtcdAccessLookup) => ({
  /** Waits until all members are healthy, then defragments one. It serves no requests meanwhile. Returns its new size. */
  'etcd.defragment': asActivity('defragment an etcd member', (input: DefragmentInput) =>
    defragmentMember(etcdFor(input.cluster), input),
  ),

  /** Clears alarms on all members. etcd raises an alarm again if its cause remains. */
  'etcd.disarm': asActivity("clear etcd's alarms", ({ cluster, alarms: kinds }: DisarmInput) =>
    withEtcdVoters(etcdFor(cluster), async ({ maintenance }) => {
      const { alarms } = await maintenance.alarm({ action: 'Get' });
      for (const { alarm, memberID } of alarms)
        if (kinds.includes(String(alarm).toUpperCase()))
          await maintenance.alarm({ action: 'Deactivate', alarm, memberID });
    }),
  ),
});

async function defragmentMember(access: EtcdAccess, input: DefragmentInput): Promise<EtcdDatabaseSize> {
  const { cluster, id, compactTo } = input;
  await readHealthyEtcdUsage(access, input);
  const member = (await listMembers(access)).find((each) => each.id === id);
  const endpoint = member?.clientUrls[0];
  if (member === undefined || endpoint === undefined)
    throw new ZonewrightError('Conflict', `Cannot defragment member ${id}: it has left the ${cluster} etcd`);
  const client = connectEtcd(access, [endpoint], DEFRAGMENT_MS);
  try {
    if (compactTo !== undefined) {
      // Even for a revision that is already compacted, the member responds only after it has deleted the old data.
      await client.kv.compact({ revision: compactTo, physical: true }).catch(ignoreAlreadyCompacted);
      await readHealthyEtcdUsage(access, input);
    }
    await client.maintenance.defragment();
  } catch (error) {
    if (error instanceof ZonewrightError) throw error;
    // Each attempt pauses the member, so a failure such as a full disk must not be retried automatically.
    throw new ZonewrightError(
      'GateFailed',
      `Cannot defragment ${member.name} of the ${cluster} etcd: ${reasonOf(error)}`,
      { cause: error },
    );
  } finally {
    client.close();
  }
  const { database } = await readMemberUsage(access, endpoint);
  if (database === undefined) throw new NotYet(`waiting for ${member.name} to respond again`, 1_000);
  return database;
}

function ignoreAlreadyCompacted(error: unknown): void {
  if (!String(error).includes('required revision has been compacted')) throw error;
}
