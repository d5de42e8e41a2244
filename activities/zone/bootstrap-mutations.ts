import { Context } from '@temporalio/activity';
import { readFile } from 'node:fs/promises';
import { parseAllDocuments } from 'yaml';
import { dnsService } from '../../domain/zone/layout/cluster-dns.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { objectsApi } from '../cloud/kubernetes/objects-api.ts';
import { asActivity } from '../runtime/failures.ts';

const FOLDER = '/usr/share/zonewright/bootstrap';
/** Not `admission.yaml`: it could refuse the pods of services that 0.1.0 started. */
const FILES = ['operators.yaml', 'dns.yaml'];

export const bootstrapMutations = (access: KubernetesAccess) => ({
  /** Applies, from the border's own image, what a director of 0.1.0 did not: cluster DNS and the roles of users. */
  'cluster.bootstrap': asActivity('install cluster DNS', async ({ dnsIp }: { readonly dnsIp: string }) => {
    const api = objectsApi(access, Context.current().cancellationSignal);
    for (const file of FILES)
      for (const document of parseAllDocuments(await readFile(`${FOLDER}/${file}`, 'utf8')))
        await api.apply(document.toJS() as KubernetesObject, 'kube-system');
    await api.apply(dnsService(dnsIp), 'kube-system');
  }),
});
