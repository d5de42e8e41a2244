/**
 * Worker command lines of 0.1.0, which had no `keeper` host: its `aws` workers ran the zone lock manager's
 * activities.
 */
import type { ZonewrightContext } from '../connections/contexts.ts';
import { noteDeprecated } from '../connections/deprecation.ts';
import type { Host } from './host.ts';

/**
 * Adds `keeper` to an `aws` worker of a 0.1.0 installation. `--host` alone cannot identify one, because later installations
 * run `aws` without `keeper` on purpose, in a role that may not write locks. `temporal.fromMachines` can: 0.2.0 refused it.
 */
export function withImpliedKeeper(
  hosts: readonly Host[],
  context: Pick<ZonewrightContext, 'temporal'>,
): readonly Host[] {
  if (!hosts.includes('aws') || hosts.includes('keeper')) return hosts;
  if (context.temporal.fromMachines !== undefined) {
    noteDeprecated(
      '"--host aws" also hosts "keeper" while the context has "temporal.fromMachines": add "keeper" to --host, or run a worker for it',
    );
    return [...hosts, 'keeper'];
  }
  if (hosts.includes('workflows') && hosts.includes('pki'))
    noteDeprecated(
      '"--host workflows,aws,pki" no longer covers everything: no operation gets a zone unless a worker hosts "keeper"',
    );
  return hosts;
}
