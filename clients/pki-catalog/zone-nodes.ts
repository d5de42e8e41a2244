import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import type { KnownNode } from '../../domain/pki-catalog/hosts.ts';
import { findActiveZone } from '../../planning/zones/find-zone.ts';
import { describeMachineStates, listZoneMachines } from '../../planning/zones/machines.ts';

/** The machines of a zone, with the names and addresses by which a catalog can refer to them. */
export async function nodesOfZone(zone: string): Promise<KnownNode[]> {
  const context = loadContext();
  const manifest = await findActiveZone(zone, context);
  const machines = await withAws(context, (aws) => describeMachineStates(aws, listZoneMachines(manifest)));
  return machines.map(({ machine, instanceId, node, privateIp, publicIp }) => ({
    names: [machine, instanceId, node].flatMap((name) => name ?? []),
    addresses: [privateIp, publicIp].filter(Boolean),
  }));
}
