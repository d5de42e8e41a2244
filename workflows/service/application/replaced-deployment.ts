import type { Release } from '../../../domain/applications/release.ts';
import type { RollPlan } from '../../../domain/plans/service/roll.ts';
import type { Operation } from '../../runtime/operation.ts';
import { serviceWaitOptions } from '../waits.ts';

/** After a service has changed from a Deployment back to StatefulSets, deletes the Deployment. */
export async function deleteReplacedDeployment(operation: Operation, plan: RollPlan): Promise<void> {
  if (plan.replaces === undefined) return;
  const { application, ...name } = plan.replaces;
  const release: Release = {
    application,
    scope: 'deployments',
    deployments: [],
    removed: [{ ...name, objects: [] }],
    isComplete: false,
    formerObjects: [],
    restart: false,
    isRollback: false,
    rules: {},
    operation: operation.id,
    startedAt: new Date().toISOString(),
    live: { changes: [], deployments: [], deletions: [], isUnfinished: false },
  };
  await operation.waitFor['application.settle'](
    { release },
    serviceWaitOptions(plan, `Deployment ${name.name} to stop`),
  );
}
