/** Has the border delete objects outside a release, by the rules of a release. */
import type { Release } from '../../../domain/applications/release.ts';
import type { RollPlan } from '../../../domain/plans/service/roll.ts';
import type { ObjectsOfRemovedService } from '../../../domain/store/migrations/stateful-set-services.ts';
import type { Operation } from '../../runtime/operation.ts';
import { serviceWaitOptions, type ServiceWaitParams } from '../waits.ts';

/** After a service has changed from a Deployment back to StatefulSets, deletes the Deployment. */
export async function deleteReplacedDeployment(operation: Operation, plan: RollPlan): Promise<void> {
  if (plan.replaces === undefined) return;
  const { application, ...name } = plan.replaces;
  await operation.waitFor['application.settle'](
    { release: { ...emptyRelease(operation, application), removed: [{ ...name, objects: [] }] } },
    serviceWaitOptions(plan, `Deployment ${name.name} to stop`),
  );
}

export async function deleteObjectsOfRemovedService(
  operation: Operation,
  target: ServiceWaitParams,
  { application, deletions }: ObjectsOfRemovedService,
): Promise<void> {
  const release = emptyRelease(operation, application);
  await operation.waitFor['application.settle'](
    { release: { ...release, live: { ...release.live, deletions } } },
    serviceWaitOptions(target, `the Kubernetes objects of ${target.service} to be deleted`),
  );
}

const emptyRelease = (operation: Operation, application: string): Release => ({
  application,
  scope: 'deployments',
  deployments: [],
  removed: [],
  isComplete: false,
  formerObjects: [],
  restart: false,
  isRollback: false,
  rules: {},
  operation: operation.id,
  startedAt: new Date().toISOString(),
  live: { changes: [], deployments: [], deletions: [], stays: [], isUnfinished: false },
});
