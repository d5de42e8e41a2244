/** Makes a plain etcd look like that of a Kubernetes cluster, for tests that need no API server. */
import { randomUUID } from 'node:crypto';

export async function putNamespace(client, name, uid = randomUUID()) {
  await client
    .put(`/registry/namespaces/${name}`)
    .value(JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, uid } }));
  return uid;
}
