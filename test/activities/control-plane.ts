import type { CertificateAccess } from '../../activities/cloud/kubernetes/client.ts';
import type { ZoneConnectionSettings } from '../../activities/zone-access.ts';
import { ADMINISTRATOR, createLocalCa, LocalServers } from '../../sandbox/hollow-zone/local-servers.ts';

export interface ControlPlane {
  readonly access: Omit<ZoneConnectionSettings, 'backups'>;
  /** The same API server, as the user "unprivileged", who is in no group and has no permissions or priority. */
  readonly asUnprivileged: CertificateAccess;
  stop(): Promise<void>;
}

/** Starts a real etcd and API server on loopback, with mutual TLS. */
export async function startControlPlane(): Promise<ControlPlane> {
  const servers = await LocalServers.create();
  const etcd = await servers.startEtcd('etcd');
  const kubernetes = await servers.startApiServer(etcd);
  return {
    // Kubernetes and discovery use different keys, so they can share one member.
    access: { kubernetes, etcd, discovery: etcd },
    asUnprivileged: { ...kubernetes, ...servers.issue('unprivileged') },
    stop: () => servers.stop(),
  };
}

/** Creates a CA with server and client certificates, and returns the paths of their files. */
export async function writeCertificates(folder: string) {
  const issue = await createLocalCa(folder);
  const { caFile: ca, certFile: serverCert, keyFile: serverKey } = issue('server');
  const { certFile: clientCert, keyFile: clientKey } = issue('client', ADMINISTRATOR);
  return { ca, serverCert, serverKey, clientCert, clientKey };
}
