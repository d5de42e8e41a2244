/** Which worker nodes hold data. No automatic removal deletes such a node without a user's answer. */
import { isScratchPath, isWithinFolders } from '../spec/host-paths.ts';

/** A local PersistentVolume or a writable host path, of which the node may have the only copy. */
export interface NodeData {
  /** For example "host path /srv/registry of default/registry-0". */
  readonly what: string;
  /** Set if a data volume would hold it. A replacement takes that volume over. */
  readonly isOnDataVolume?: true;
}

/** Network plugins, log shippers and exporters keep their state here. Any node gets that content again. */
const NODE_AGENT_FOLDERS = ['/etc', '/opt', '/tmp', '/var'];

/** The default folders of storage systems that run as DaemonSets. */
const STORAGE_FOLDERS = ['/var/lib/longhorn', '/var/lib/rook', '/var/openebs'];

const isStateOfAgent = (path: string): boolean =>
  path === '/' || (isWithinFolders(path, NODE_AGENT_FOLDERS) && !isWithinFolders(path, STORAGE_FOLDERS));

/** @param isDaemon true for a DaemonSet's pod or a static pod */
export const isDataPath = (path: string, isDaemon: boolean): boolean =>
  !isScratchPath(path) && !(isDaemon && isStateOfAgent(path));

export const nodeDataAt = (what: string, path = ''): NodeData => ({
  what,
  ...(isWithinFolders(path, ['/srv/data']) && { isOnDataVolume: true }),
});

/** Describes the data that a replacement of the node deletes. */
export const dataLostWithNode = (data: readonly NodeData[], hasDataVolume: boolean): string[] =>
  data.filter(({ isOnDataVolume }) => !(hasDataVolume && isOnDataVolume)).map(({ what }) => what);
