/** Runs when `zonewright-pods.service` stops: at a worker node's shutdown, after the kubelet has stopped. */
import { KubernetesApi } from './host/kubernetes.ts';
import { requiredEnv } from './host/settings.ts';
import { connectContainerRuntime } from './shutdown/container-runtime.ts';
import { stopPods } from './shutdown/stop-pods.ts';

await stopPods({
  node: requiredEnv('ZW_NODE_NAME'),
  nodeIp: requiredEnv('ZW_PRIVATE_IP'),
  api: new KubernetesApi('/etc/kubernetes/kubelet.kubeconfig'),
  runtime: connectContainerRuntime('unix:///run/containerd/containerd.sock'),
});
// A call that never returned must not delay the shutdown.
process.exit();
