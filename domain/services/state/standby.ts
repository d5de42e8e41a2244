/**
 * A worker node's standby list: the secrets and credentials of the services that may move to it. The node requests them
 * in advance, because the control plane may be down when an instance arrives. The list grants nothing: the signer checks
 * each request against the services record.
 */
import { z } from 'zod';
import { SERVICE_NAME } from '../../discovery/keys.ts';
import { credentialSchema } from '../spec/credentials.ts';
import type { WorkerNode } from '../spec/placement.ts';
import { credentialsOf, secretsOf, type ServicesRecord } from './record.ts';
import { eligibleNodeIds } from './successors.ts';

/** The list is stored beside the node's sealed secrets, where a non-EC2 host can read it too. No service has this name. */
export const STANDBY_LIST_ID = 'zonewright.standby';

const standbyServiceSchema = z.object({
  service: z.string().regex(SERVICE_NAME),
  secrets: z.array(z.object({ name: z.string(), version: z.string().optional() })),
  /** One entry for each generation that may run with other credentials. */
  credentials: z.array(z.array(credentialSchema)),
});
export type StandbyService = z.output<typeof standbyServiceSchema>;

export const standbyListSchema = z.object({ format: z.literal(1), services: z.array(standbyServiceSchema) });

/** Returns the standby services of each worker node that has any, by instance id. */
export function standbyServicesByNode(
  record: Pick<ServicesRecord, 'services' | 'successors'>,
  workers: readonly WorkerNode[],
): ReadonlyMap<string, readonly StandbyService[]> {
  const byNode = new Map<string, StandbyService[]>();
  for (const [service, recorded] of Object.entries(record.services)) {
    const secrets = secretsOf(recorded).map(({ name, version }) => ({ name, version }));
    const credentials = credentialsOf(recorded);
    if (secrets.length + credentials.length === 0) continue;
    for (const id of eligibleNodeIds(record, service, workers))
      byNode.set(id, [...(byNode.get(id) ?? []), { service, secrets, credentials }]);
  }
  return byNode;
}
