import { z } from 'zod';
import { isIngressHost } from '../../discovery/ingress-table.ts';
import { DNS_NAME } from '../../kubernetes-names.ts';
import { alsoWrittenAs } from '../../input/written-forms.ts';

const section = z.strictObject({
  classes: z
    .array(z.string().regex(DNS_NAME, 'the name of an ingress class, e.g. "nginx"'))
    .max(20)
    .optional()
    .meta({
      description: 'Further ingress classes to serve, such as "nginx". Default: none.',
    }),
  sharedHosts: z
    .array(
      z.string().refine(isIngressHost, {
        error: 'a host name in lower case, a wildcard such as "*.example.com", or "*"',
      }),
    )
    .max(50)
    .optional()
    .meta({
      description:
        'Hosts that the Ingresses of several namespaces may use. A wildcard covers one label, and "*" stands for the rules without a host. Default: none.',
    }),
});

/** The `ingress` section of the zone file. */
export const ingressSchema = alsoWrittenAs(section, {
  read: (value) => (value === true ? {} : value),
  shapes: [{ const: true }],
})
  .optional()
  .meta({
    description:
      'Has the borders’ routers serve Kubernetes Ingresses. Turning it on or off replaces the directors and borders. Default: Ingresses are ignored.',
  });
