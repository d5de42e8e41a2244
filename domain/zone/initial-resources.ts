/** What a zone's Kubernetes begins with: objects that are applied once the zone works, and waited for before it counts as up. */
import { z } from 'zod';
import { text } from './fields.ts';
import { CLOUD_ROLES, type CloudRole } from './cloud-roles.ts';

const NAME = /^[a-z]([a-z0-9-]{0,51}[a-z0-9])?$/;

const source = z
  .strictObject({
    name: text(NAME, 'lower-case letters, digits and dashes, at most 53, e.g. "metrics-server"'),
    path: text(/\S/, 'the path of a manifest, or of a folder of them, relative to this file').optional(),
    chart: text(
      /^[^\s-]\S*$/,
      'a Helm chart: its folder or archive, relative to this file, or an oci:// or https:// URL',
    ).optional(),
    values: z.record(z.string(), z.json()).optional().meta({ description: 'Of the chart; nothing secret.' }),
    role: z.enum(CLOUD_ROLES).optional().meta({
      description:
        'Workers may do in AWS what this controller needs. Its pods get "hostNetwork", and so their credentials.',
    }),
    namespace: text(NAME, 'the name of a namespace, e.g. "kube-system"')
      .default('default')
      .meta({ description: 'Of what names none. Made, where no manifest makes it.' }),
  })
  .refine(({ path, chart }) => (path === undefined) !== (chart === undefined), {
    error: 'exactly one of path, chart',
  })
  .refine(({ chart, values }) => chart !== undefined || values === undefined, {
    error: 'nothing: only a chart has values',
    path: ['values'],
  });
export type ResourceSource = z.output<typeof source>;

export const resourcesSchema = z
  .array(source, { error: 'a list of manifests and charts' })
  .max(50)
  .refine((all) => new Set(all.map(({ name }) => name)).size === all.length, { error: 'each name once' })
  .optional()
  .meta({
    description:
      'What runs in the zone from the start: network policies, metrics, storage. Applied in this order when it is created.',
  });

/** Read, and found in the zone store by its hash. */
export const renderedSchema = z.strictObject({
  name: z.string().min(1),
  digest: z.string().regex(/^[0-9a-f]{64}$/, 'a SHA-256'),
  /** How many objects of each kind. */
  kinds: z.record(z.string(), z.int().min(1)),
});
export type RenderedResources = z.output<typeof renderedSchema>;

export const renderedKey = (digest: string): string => `resources/${digest}.json`;

/** An object as Kubernetes takes it, as far as everybody must know it. */
export const objectSchema = z.looseObject({
  apiVersion: z.string({ error: 'e.g. "apps/v1"' }).min(1),
  kind: z.string({ error: 'e.g. "Deployment"' }).min(1),
  metadata: z.looseObject(
    { name: z.string({ error: 'a name' }).min(1), namespace: z.string().min(1).optional() },
    { error: 'metadata with a name' },
  ),
});
export type KubernetesObject = z.output<typeof objectSchema>;

/** Which pods call AWS. Those of the EBS driver on each node do not, and have the same ports as its controller. */
const CALLING: Readonly<Record<CloudRole, readonly string[]>> = {
  'cloud-controller': ['DaemonSet', 'Deployment'],
  'ebs-csi': ['Deployment'],
};
const workload = z.looseObject({ template: z.looseObject({ spec: z.looseObject({}) }) });

/** Only what is in the network of its node reaches the credentials of that; the chart of the EBS driver has no value for it. */
export function withRole(object: KubernetesObject, role: CloudRole | undefined): KubernetesObject {
  const spec = workload.safeParse(object['spec']).data;
  if (role === undefined || spec === undefined || !CALLING[role].includes(object.kind)) return object;
  const pod = { ...spec.template.spec, hostNetwork: true };
  return { ...object, spec: { ...spec, template: { ...spec.template, spec: pod } } };
}

/** What identifies one. */
export interface ObjectRef {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string | undefined;
}

/** What others need to be there. Whatever else may come in any order: who comes too early is tried again. */
const FIRST = ['Namespace', 'CustomResourceDefinition'];
export const inOrder = (objects: readonly KubernetesObject[]): KubernetesObject[] =>
  objects.toSorted((a, b) => rank(a) - rank(b));
const rank = ({ kind }: KubernetesObject): number => FIRST.indexOf(kind) + 1 || FIRST.length + 1;

/** `1 Deployment, 2 ConfigMap` */
export const kindsText = ({ kinds }: Pick<RenderedResources, 'kinds'>): string =>
  Object.entries(kinds)
    .map(([kind, count]) => `${count} ${kind}`)
    .join(', ');
