import { etcdOf } from '../cloud/etcd.ts';
import type { GateAccess } from '../services/access.ts';
import type { ZoneAccess } from '../zone-access.ts';
import { clusterMadeLooks } from './cluster-made.ts';
import { discoveryLooks } from './discovery.ts';
import { etcdMemberLooks } from './etcd-members.ts';
import { healthLooks } from './health.ts';
import { objectLooks } from './initial-resources.ts';
import { kubernetesLooks } from './kubernetes.ts';
import { nodeLooks } from './nodes.ts';
import { serviceLooks } from './services.ts';

/** Looks that dial machines of a zone, and so run on its own worker. */
export function createZoneLooks({
  kubernetes,
  etcd,
  discovery,
  gateSecret,
}: Omit<ZoneAccess, 'backups'> & GateAccess) {
  const gates = {
    ...discoveryLooks(discovery),
    ...etcdMemberLooks(etcdOf({ kubernetes: etcd, discovery })),
    ...kubernetesLooks(kubernetes),
  };
  return {
    ...gates,
    ...clusterMadeLooks(kubernetes),
    ...healthLooks(kubernetes, gates),
    ...objectLooks(kubernetes),
    ...nodeLooks(kubernetes),
    ...serviceLooks({ kubernetes, discovery, gateSecret }),
  };
}
