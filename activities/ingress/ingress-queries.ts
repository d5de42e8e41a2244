import { Context } from '@temporalio/activity';
import type { ZoneConnectionSettings } from '../zone-access.ts';
import { asActivity } from '../runtime/failures.ts';
import type { IngressSettings } from '../../domain/machines/ingress.ts';
import { type IngressPreview, previewOf } from '../../domain/ingress/preview.ts';
import { createKubernetesObjectClient } from '../cloud/kubernetes/objects-api.ts';
import { readIngressObjects, readIngressState } from './state.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { type IngressTable, NO_INGRESSES } from '../../domain/discovery/ingress-table.ts';
import { buildIngressTable } from '../../domain/ingress/routes.ts';

export const ingressQueries = ({
  kubernetes,
  discovery,
  ingress,
}: Pick<ZoneConnectionSettings, 'kubernetes' | 'discovery' | 'ingress'>) => ({
  /** Says what the routers would serve with other settings, for the plan that changes them. */
  'ingress.preview': asActivity(
    'list the hosts of Ingresses',
    async ({ settings }: { readonly settings?: IngressSettings | undefined }): Promise<IngressPreview> => {
      const api = createKubernetesObjectClient(kubernetes, Context.current().cancellationSignal);
      const [objects, { table: current, definitions }] = await Promise.all([
        readIngressObjects(api, []),
        withDiscoveryEtcd(discovery, readIngressState),
      ]);
      const tableWith = (one: IngressSettings | undefined): IngressTable =>
        one ? buildIngressTable({ settings: one, objects, definitions, current }) : NO_INGRESSES;
      return previewOf(tableWith(ingress), tableWith(settings));
    },
  ),
});
