/**
 * Interrupts spot instances. The notice appears in the instance's metadata and in the status of its spot request.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/spot-instance-termination-notices.html
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/spot-request-status.html
 */
import { z } from 'zod';
import { matchesFilter, paginatedResponse } from '../ec2/describe-helpers.ts';
import type { InstanceRecord } from '../ec2/instance-record.ts';
import { parseDescribeFilters, parseListParameter, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { requireInstance } from './describe-instances.ts';

const NOTICE_MS = 120_000;
const RECLAIMED = {
  code: 'Server.SpotInstanceTermination',
  message: 'Server.SpotInstanceTermination: Spot instance termination',
};

/** The body of `POST /_sandbox/interruptions`. Fewer `seconds` until the termination stand for a notice that arrives late. */
export const interruptionSchema = z.strictObject({
  instances: z.array(z.string()),
  seconds: z
    .number()
    .min(0)
    .max(NOTICE_MS / 1_000)
    .default(NOTICE_MS / 1_000),
});
export type Interruption = z.output<typeof interruptionSchema>;

const hasEnded = ({ state }: InstanceRecord): boolean => state === 'shutting-down' || state === 'terminated';

export function interruptSpotInstances(world: SimulatedAccount, { instances, seconds }: Interruption): void {
  const records = instances.map((id) => requireInstance(world, id));
  const onDemand = records.find(({ isSpot }) => !isSpot);
  if (onDemand) throw new Error(`Cannot interrupt ${onDemand.id}: it is not a spot instance`);
  for (const record of records.filter(({ reclaimedAt }) => reclaimedAt === undefined)) {
    record.reclaimedAt = Date.now() + seconds * 1_000;
    setTimeout(() => {
      if (!hasEnded(record)) world.instances.terminate(record, RECLAIMED);
    }, seconds * 1_000).unref();
  }
}

function statusOf(record: InstanceRecord): { code: string; updateTime?: string } {
  const { reason, reclaimedAt } = record;
  if (hasEnded(record))
    return { code: `instance-terminated-${reason === RECLAIMED ? 'no-capacity' : 'by-user'}` };
  if (reclaimedAt === undefined) return { code: 'fulfilled' };
  return { code: 'marked-for-termination', updateTime: new Date(reclaimedAt - NOTICE_MS).toISOString() };
}

const requestOf = (record: InstanceRecord) => ({
  spotInstanceRequestId: `sir-${record.id.slice(-8)}`,
  instanceId: record.id,
  type: 'one-time',
  state: hasEnded(record) ? 'closed' : 'active',
  status: statusOf(record),
});

export const spotRequestEmulation = (world: SimulatedAccount): AwsBehaviorMiddleware => ({
  name: 'spot-requests',
  actions: ['ec2:DescribeSpotInstanceRequests'],
  async apply(call) {
    const ids = parseListParameter(call.params, 'SpotInstanceRequestId');
    const requests = world.instances.all
      .filter(({ isSpot }) => isSpot)
      .map(requestOf)
      .filter(({ spotInstanceRequestId: id }) => ids.length === 0 || ids.includes(id))
      .filter(({ instanceId, state, status }) =>
        parseDescribeFilters(call.params).every((filter) =>
          matchesFilter(filter, { 'instance-id': instanceId, state, 'status-code': status.code }, {}),
        ),
      );
    return paginatedResponse(call, 'spotInstanceRequestSet', requests);
  },
});
