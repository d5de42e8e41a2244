import { Context } from '@temporalio/activity';
import { readFile } from 'node:fs/promises';
import { parseAllDocuments } from 'yaml';
import { kubeDnsService } from '../../domain/zone/layout/cluster-dns.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../cloud/kubernetes/objects-api.ts';
import { asActivity } from '../runtime/failures.ts';

const FOLDER = '/usr/share/zonewright/bootstrap';
/** The manifests to apply. `admission.yaml` is left out: it could reject the pods of services started by 0.1.0. */
const FILES = ['operators.yaml', 'dns.yaml'];

export const bootstrapMutations = (access: KubernetesAccess) => ({
  /** Applies the cluster DNS and user RBAC manifests from the border's image. Zones created by 0.1.0 lack them. */
  'cluster.bootstrap': asActivity('install cluster DNS', async ({ dnsIp }: { readonly dnsIp: string }) => {
    const api = createKubernetesObjectClient(access, Context.current().cancellationSignal);
    for (const file of FILES)
      for (const document of parseAllDocuments(await readFile(`${FOLDER}/${file}`, 'utf8')))
        await api.apply(document.toJS() as KubernetesObject, 'kube-system');
    await api.apply(kubeDnsService(dnsIp), 'kube-system');
  }),
});
