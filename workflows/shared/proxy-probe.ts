/** Lets a temporary instance connect to the zone proxy, before an operation creates anything that needs the proxy. */
import { ApplicationFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { firewallRuleFor, HOW_TO_SKIP_REACHABILITY } from '../../domain/network/proxy-reachability.ts';
import { requireOutput } from '../../domain/plan.ts';
import { PROBE_STEP, type ProbePlan } from '../../domain/plans/zone/proxy-probe.ts';
import { deleteTemporaryResourcesNow } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';

const GIVE_UP_MS = 15 * MINUTE;

/** An unreachable proxy fails the operation without a question, because there is nothing worth keeping yet. */
export async function probeZoneProxy(operation: Operation, plan: ProbePlan): Promise<void> {
  const refs = await applyPlan(operation, plan.steps, { temporary: true });
  await operation.asStep(
    'checks/zone-proxy',
    () => assertConnected(operation, plan, requireOutput(refs, PROBE_STEP)),
    `connecting to the zone proxy at ${plan.address} from AWS`,
  );
  // The plan's quota check has left room for only one VPC. In an existing VPC, a bake needs the probe's range.
  await deleteTemporaryResourcesNow(operation);
}

async function assertConnected(
  operation: Operation,
  { address, bucket, prefix }: ProbePlan,
  instanceId: string,
): Promise<void> {
  await operation.waitOrThrow['instance.state'](
    { instanceId, until: 'stopped' },
    {
      what: `${instanceId} to try the zone proxy at ${address} and power off`,
      giveUpMs: GIVE_UP_MS,
      then: 'the operation fails, and deletes the instance',
    },
  );
  const folder = `${prefix}${instanceId}`;
  const { checks = [] } = await operation.mutate['bake.result'](
    { bucket, instanceId, key: `${folder}/result.json`, consoleKey: `${folder}/console.txt` },
    `reading the result of EC2 instance ${instanceId}`,
  );
  const failed = checks.find(({ ok }) => !ok);
  if (failed === undefined) return;
  const lines = [
    `Cannot reach the zone proxy at ${address} from an instance in AWS: ${failed.problem}`,
    `The proxy must be running at that address, and its firewall must ${firewallRuleFor(address)}.`,
    `${HOW_TO_SKIP_REACHABILITY}.`,
  ];
  throw ApplicationFailure.nonRetryable(lines.join('\n'), 'GateFailed' satisfies FailureType);
}
