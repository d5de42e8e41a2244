import { Context } from '@temporalio/activity';
import { readFile } from 'node:fs/promises';
import { parseAllDocuments } from 'yaml';
import { dnsService } from '../../domain/zone/cluster-dns.ts';
import type { KubernetesObject } from '../../domain/zone/initial-resources.ts';
import type { KubernetesAccess } from '../cloud/kubernetes.ts';
import { objectsApi } from '../cloud/objects-api.ts';
import { asActivity } from '../frame/failures.ts';

const FOLDER = '/usr/share/zonewright/bootstrap';
/** Not `admission.yaml`: it could refuse the pods of services that 0.1.0 started. */
const FILES = ['operators.yaml', 'dns.yaml'];

export const bootstrapActs = (access: KubernetesAccess) => ({
  /** Applies, from the border's own image, what a director of 0.1.0 did not: cluster DNS and the roles of users. */
  'cluster.bootstrap': asActivity('install cluster DNS', async ({ dnsIp }: { readonly dnsIp: string }) => {
    const api = objectsApi(access, Context.current().cancellationSignal);
    for (const file of FILES)
      for (const document of parseAllDocuments(await readFile(`${FOLDER}/${file}`, 'utf8')))
        await api.apply(document.toJS() as KubernetesObject, 'kube-system');
    await api.apply(dnsService(dnsIp), 'kube-system');
  }),
});
