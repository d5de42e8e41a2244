/** Reads what `etcd attach` needs to know from a cluster's etcd. */
import type { Etcd3 } from 'etcd3';
import type { AttachedCluster } from '../../domain/attached-cluster.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { withEtcdVoters, type EtcdAccess } from '../cloud/etcd/client.ts';
import { KUBE_SYSTEM_KEY, uidOfStoredNamespace } from '../../domain/etcd/identity.ts';
import { listMemberEndpoints } from '../etcd/source-member.ts';

interface SecretCounts {
  encrypted: number;
  readable: number;
}

export interface EtcdFacts extends Pick<AttachedCluster, 'uid' | 'etcd'> {
  readonly secrets: SecretCounts;
  readonly members: readonly string[];
}

/** A Secret can have 1 MiB, and a response 64 MiB. */
const SECRETS_PER_PAGE = 50;

/** @throws {ZonewrightError} `InvalidInput` if it is not the etcd of a Kubernetes cluster */
export const readEtcdFacts = (access: EtcdAccess): Promise<EtcdFacts> =>
  withEtcdVoters(access, async (client) => {
    const [{ header, version }, namespace] = await Promise.all([
      client.maintenance.status(),
      client.get(KUBE_SYSTEM_KEY).string(),
    ]);
    if (namespace === null)
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot attach etcd at ${access.endpoints.join(', ')}: it has no key "${KUBE_SYSTEM_KEY}"; expected the main etcd of a Kubernetes cluster`,
      );
    return {
      uid: uidOfStoredNamespace(namespace),
      etcd: { clusterId: header.cluster_id, version },
      secrets: await countSecrets(client),
      members: await listMemberEndpoints(client),
    };
  });

/** Reads every Secret, because those written before encryption was turned on stay readable. */
async function countSecrets(client: Etcd3): Promise<SecretCounts> {
  const counts = { encrypted: 0, readable: 0 };
  for (let key = Buffer.from('/registry/secrets/'); ;) {
    const { kvs, more } = await client.kv.range({
      key,
      range_end: Buffer.from('/registry/secrets0'),
      limit: SECRETS_PER_PAGE,
    });
    for (const { value } of kvs)
      counts[value.toString('latin1', 0, 8) === 'k8s:enc:' ? 'encrypted' : 'readable'] += 1;
    const last = kvs.at(-1);
    if (!more || last === undefined) return counts;
    key = Buffer.concat([last.key, Buffer.of(0)]);
  }
}
