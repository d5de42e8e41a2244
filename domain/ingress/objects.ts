/** The Kubernetes objects from which the routes of Ingresses are built, reduced to the fields that count. */
import { z } from 'zod';
import { SERVICE_LABEL } from '../discovery/values.ts';

const strings = z.record(z.string(), z.string()).default({});
const list = <S extends z.ZodType>(item: S): z.ZodType<z.output<S>[]> =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);

const metadata = z.object({ namespace: z.string().default(''), name: z.string(), labels: strings });
const annotations = strings.transform(
  ({ 'kubectl.kubernetes.io/last-applied-configuration': _copy, ...others }) => others,
);

const backendSchema = z.object({
  service: z
    .object({
      name: z.string(),
      port: z.object({ name: z.string().optional(), number: z.number().optional() }),
    })
    .optional(),
});
export type WrittenBackend = z.output<typeof backendSchema>;

const pathSchema = z.object({ path: z.string().default('/'), pathType: z.string(), backend: backendSchema });

const ingressSchema = z.object({
  metadata: metadata.extend({
    annotations,
    uid: z.string().optional(),
    creationTimestamp: z.string().optional(),
  }),
  spec: z.object({
    ingressClassName: z.string().optional(),
    defaultBackend: backendSchema.optional(),
    tls: list(z.object({ hosts: list(z.string()), secretName: z.string().optional() })),
    rules: list(
      z.object({ host: z.string().optional(), http: z.object({ paths: list(pathSchema) }).optional() }),
    ),
  }),
  status: z
    .object({
      loadBalancer: z
        .object({ ingress: list(z.object({ ip: z.string().optional(), hostname: z.string().optional() })) })
        .default({ ingress: [] }),
    })
    .prefault({}),
});
export type Ingress = z.output<typeof ingressSchema>;

const classSchema = z.object({
  metadata: metadata.extend({ annotations }),
  spec: z.object({ controller: z.string().optional() }).default({}),
});

const portName = z.string().default('');
const protocol = z.string().default('TCP');

const serviceSchema = z.object({
  metadata,
  spec: z.object({
    type: z.string().optional(),
    selector: strings,
    ports: list(
      z.object({
        name: portName,
        protocol,
        port: z.number(),
        targetPort: z.union([z.number(), z.string()]).optional(),
      }),
    ),
  }),
});
export type Service = z.output<typeof serviceSchema>;

const sliceSchema = z.object({
  metadata,
  addressType: z.string(),
  ports: list(z.object({ name: portName, port: z.number().nullish() })),
  endpoints: list(
    z.object({
      addresses: list(z.string()),
      conditions: z
        .object({ ready: z.boolean().default(true), serving: z.boolean().optional() })
        .prefault({}),
      targetRef: z.object({ name: z.string().optional() }).optional(),
    }),
  ),
});
export type EndpointSlice = z.output<typeof sliceSchema>;

const containers = list(z.object({ ports: list(z.object({ name: portName, containerPort: z.number() })) }));
const podSchema = z.object({ metadata, spec: z.object({ containers, initContainers: containers }) });
export type Pod = z.output<typeof podSchema>;

/** The collections to read. */
export const INGRESS_SOURCES = {
  ingresses: { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', schema: ingressSchema },
  ingressclasses: { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', schema: classSchema },
  services: { apiVersion: 'v1', kind: 'Service', schema: serviceSchema },
  endpointslices: { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', schema: sliceSchema },
  pods: { apiVersion: 'v1', kind: 'Pod', schema: podSchema, labelSelector: SERVICE_LABEL },
} as const;

type Sources = typeof INGRESS_SOURCES;
export type IngressObjects = { readonly [K in keyof Sources]: readonly z.output<Sources[K]['schema']>[] };

export const namespacedName = ({
  namespace,
  name,
}: {
  readonly namespace: string;
  readonly name: string;
}): string => `${namespace}/${name}`;
