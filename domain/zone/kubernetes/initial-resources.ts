/** What a zone's Kubernetes begins with: objects that are applied once the zone works, and waited for before it counts as up. */
import { z } from 'zod';
import { text } from '../spec/fields.ts';
import { CLOUD_ROLES, type CloudRole } from '../spec/cloud-roles.ts';

/** What Helm accepts as the name of a release. */
const NAME = /^[a-z0-9]([a-z0-9.-]{0,51}[a-z0-9])?$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

const source = z
  .strictObject({
    name: text(NAME, 'lower-case letters, digits, dashes and dots, at most 53, e.g. "metrics-server"'),
    path: text(
      /^(?!https?:\/\/[^/]*@).*\S/,
      'a manifest, a folder or a pattern, relative to this file, or an https:// URL without credentials',
    ).optional(),
    chart: text(
      /^[^\s-].*$/,
      'a Helm chart: its folder or archive, relative to this file, or an oci:// or https:// URL',
    ).optional(),
    values: z
      .record(z.string(), z.json())
      .optional()
      .meta({ description: 'Of the chart. Stored with the zone, unless the chart renders a Secret.' }),
    role: z.enum(CLOUD_ROLES).optional().meta({
      description:
        'Workers may do in AWS what this controller needs. Its pods get "hostNetwork", and so their credentials.',
    }),
    namespace: text(NAMESPACE, 'the name of a namespace, e.g. "kube-system"')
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
  /** How many stages the border reads from the store. Absent where the objects are sent to it, as to a border of 0.2.0. */
  stages: z.int().min(0).optional(),
});
export type RenderedResources = z.output<typeof renderedSchema>;

export const renderedKey = (digest: string): string => `resources/${digest}.json`;

export const MAX_RENDERED_BYTES = 64 * 2 ** 20;

/** What every Kubernetes object has. */
export const objectSchema = z.looseObject({
  apiVersion: z.string({ error: 'e.g. "apps/v1"' }).min(1),
  kind: z.string({ error: 'e.g. "Deployment"' }).min(1),
  metadata: z.looseObject(
    {
      name: z.string({ error: 'a name; only a chart may use generateName instead' }).min(1),
      namespace: z.string({ error: 'the name of a namespace, as text' }).min(1).optional(),
    },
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

/** @param namespace of an object that names none */
export const refOf = ({ apiVersion, kind, metadata }: KubernetesObject, namespace: string): ObjectRef => ({
  apiVersion,
  kind,
  name: metadata.name,
  namespace: metadata.namespace ?? namespace,
});

/** `1 Deployment, 2 ConfigMap` */
export const kindsText = ({ kinds }: Pick<RenderedResources, 'kinds'>): string =>
  Object.entries(kinds)
    .map(([kind, count]) => `${count} ${kind}`)
    .join(', ') || 'no objects';
