import type { MachineRole } from '../pki/facts.ts';

/** The systemd units of etcd, Kubernetes and their helpers, keyed by machine role. The image contains all, disabled. */
export const SERVER_UNITS: Readonly<Record<MachineRole, readonly string[]>> = {
  director: [
    'etcd.service',
    'kube-apiserver.service',
    'kube-controller-manager.service',
    'kube-scheduler.service',
    'zonewright-bootstrap.service',
    'etcd-discovery.service',
    'zonewright-discovery-users.service',
  ],
  worker: [
    'zonewright-egress.service',
    'containerd.service',
    'zonewright-images.service',
    'kubelet.service',
    'kube-proxy.service',
  ],
  border: [],
};
