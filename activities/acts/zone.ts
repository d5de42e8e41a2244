import { etcdOf } from '../cloud/etcd.ts';
import type { ZoneAccess } from '../zone-access.ts';
import { backupActs } from './backup.ts';
import { bootstrapActs } from './bootstrap.ts';
import { clusterMadeActs } from './cluster-made.ts';
import { etcdMemberActs } from './etcd-members.ts';
import { etcdActs } from './etcd.ts';
import { initialResourceActs, storedResourceActs } from './initial-resources.ts';
import { nodeActs } from './nodes.ts';
import { podActs } from './pods.ts';
import { restoredActs } from './restored.ts';
import { serviceActs } from './services.ts';

/** Acts on what runs in a zone, which its own worker does. */
export const createZoneActs = ({ kubernetes, etcd, discovery, backups, resourceSecrets }: ZoneAccess) => ({
  ...backupActs(etcd, backups),
  ...bootstrapActs(kubernetes),
  ...clusterMadeActs(kubernetes),
  ...etcdActs(etcd),
  ...etcdMemberActs(etcdOf({ kubernetes: etcd, discovery })),
  ...initialResourceActs(kubernetes),
  ...nodeActs({ kubernetes, discovery }),
  ...podActs(kubernetes),
  ...restoredActs(etcd),
  ...serviceActs({ kubernetes, discovery }),
  ...storedResourceActs(kubernetes, backups.s3, resourceSecrets),
});
