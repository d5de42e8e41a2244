import { Context } from '@temporalio/activity';
import type { Etcd3 } from 'etcd3';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import type { EtcdMembership } from '../../domain/resources/etcd-member.ts';
import {
  listEtcdAlarms,
  withEtcdVoters,
  type EtcdAccess,
  type EtcdAccessLookup,
} from '../cloud/etcd/client.ts';
import { removeEtcdMemberAndOwnerKey } from './member-handlers.ts';
import { asActivity } from '../runtime/failures.ts';

export type { EtcdAccess } from '../cloud/etcd/client.ts';

/** Key that health checks write to verify that etcd accepts writes. */
export const ETCD_HEALTH_CHECK_KEY = '/zonewright/health';
const DELAY_MS = 1_000;

export interface EtcdHealth {
  readonly members: readonly { readonly id: string; readonly name: string; readonly isLearner: boolean }[];
}

export const etcdHealthMutations = (access: EtcdAccess) => ({
  /** Waits until all members have started, no alarm is active, and a written value can be read back. */
  'etcd.health': asActivity(
    'check etcd',
    ({ members: expected }: { readonly members?: number }): Promise<EtcdHealth> =>
      withEtcdVoters(access, (client) => checkHealth(client, expected)),
  ),
});

async function checkHealth(client: Etcd3, expected: number | undefined): Promise<EtcdHealth> {
  const { members } = await client.cluster.memberList({ linearizable: true });
  const unstarted = members.filter(({ name }) => name === '');
  if (unstarted.length > 0 || (expected !== undefined && members.length !== expected)) {
    throw new NotYet(
      `waiting for etcd members: ${members.length - unstarted.length} of ${expected ?? members.length} have started`,
      DELAY_MS,
    );
  }
  const alarms = await listEtcdAlarms(client);
  if (alarms.length > 0) throw new ZonewrightError('GateFailed', `etcd has alarms: ${alarms.join(', ')}`);
  // Unique per run and attempt, so concurrent checks write different values.
  const { activityId, attempt, workflowExecution } = Context.current().info;
  const nonce = `${workflowExecution?.runId}/${activityId}/${attempt}/${Date.now()}`;
  const put = await client.put(ETCD_HEALTH_CHECK_KEY).value(nonce);
  const read = await client.get(ETCD_HEALTH_CHECK_KEY).exec();
  const stored = read.kvs[0];
  const isOurs = stored?.value.toString() === nonce;
  // If another check has overwritten the value at a later revision, our write was accepted too.
  if (!isOurs && BigInt(stored?.mod_revision ?? 0) <= BigInt(put.header.revision)) {
    throw new ZonewrightError(
      'GateFailed',
      `etcd did not return the value just written to "${ETCD_HEALTH_CHECK_KEY}"`,
    );
  }
  return {
    members: members.map((member) => ({
      id: member.ID,
      name: member.name,
      isLearner: member.isLearner,
    })),
  };
}

export const etcdMemberMutations = (etcdFor: EtcdAccessLookup) => ({
  /** Removes an etcd member, whatever added it, after checking quorum again. Succeeds if it is already gone. */
  'etcd.remove': asActivity('remove an etcd member', (member: EtcdMembership) =>
    removeEtcdMemberAndOwnerKey(etcdFor(member.cluster), member, Context.current().cancellationSignal),
  ),
});
