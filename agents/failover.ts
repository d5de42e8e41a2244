/** Runs as `zonewright-failover.service` on every director. It needs only the API server on the same machine. */
import { CONTROLLER_MANAGER_KUBECONFIG } from './configs/failover.ts';
import { runFailover } from './failover/controller.ts';
import { KubernetesApi } from './host/kubernetes.ts';
import { runUntilStopped } from './host/settings.ts';

await runUntilStopped((signal) => runFailover(new KubernetesApi(CONTROLLER_MANAGER_KUBECONFIG), signal));
