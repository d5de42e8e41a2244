/**
 * Worker command lines of 0.1.0, which had no `keeper` host: its `aws` workers ran the zone lock manager's
 * activities.
 */
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { printDeprecationWarning } from '../../connections/deprecation.ts';
import type { WorkerTaskQueueKind } from '../host.ts';

/**
 * Adds `keeper` (the lock manager's task queue) to the hosts of an `aws` worker that was set up for release 0.1.0. Such a
 * setup is recognized by `temporal.fromMachines`, which 0.2.0 rejected. `--host` alone is not enough: later setups omit
 * `keeper` on purpose, because their `aws` role is not allowed to write locks.
 */
export function withImpliedLockManagerQueue(
  hosts: readonly WorkerTaskQueueKind[],
  context: Pick<ZonewrightContext, 'temporal'>,
): readonly WorkerTaskQueueKind[] {
  if (!hosts.includes('aws') || hosts.includes('keeper')) return hosts;
  if (context.temporal.fromMachines !== undefined) {
    printDeprecationWarning(
      '"--host aws" also runs the "keeper" role because the context sets "temporal.fromMachines": add "keeper" to --host, or run a worker for it',
    );
    return [...hosts, 'keeper'];
  }
  if (hosts.includes('workflows') && hosts.includes('pki'))
    printDeprecationWarning(
      '"--host workflows,aws,pki" no longer covers every task queue: no operation can lock a zone unless a Temporal worker runs the "keeper" role',
    );
  return hosts;
}
