/**
 * A zone's initial Kubernetes resources (manifests and Helm charts). They are applied once the cluster is up, and must
 * be ready before the zone becomes active.
 */
import { z } from 'zod';
import { patternSchema } from '../spec/fields.ts';
import { CLOUD_ROLES, type CloudRole } from '../spec/cloud-roles.ts';
import { DNS_LABEL } from '../../kubernetes-names.ts';

/** A valid Helm release name. */
const NAME = /^[a-z0-9]([a-z0-9.-]{0,51}[a-z0-9])?$/;

const source = z
  .strictObject({
    name: patternSchema(
      NAME,
      'lower-case letters, digits, dashes and dots, at most 53, e.g. "metrics-server"',
    ).meta({
      description: 'Unique name of the entry. For a chart, this is the Helm release name.',
    }),
    path: patternSchema(
      /^(?!https?:\/\/[^/]*@).*\S/,
      'a Kubernetes manifest, a folder or a glob pattern, relative to this file, or an https:// URL without credentials',
    )
      .optional()
      .meta({
        description:
          'A Kubernetes manifest, folder or glob pattern relative to this file, or an https:// URL. Set either "path" or "chart".',
      }),
    chart: patternSchema(
      /^[^\s-].*$/,
      'a Helm chart: its folder or archive, relative to this file, or an oci:// or https:// URL',
    )
      .optional()
      .meta({
        description: 'A Helm chart: a folder or archive relative to this file, or an oci:// or https:// URL.',
      }),
    values: z.record(z.string(), z.json()).optional().meta({
      description:
        'Helm values. They are stored with the zone, unless the chart renders a Secret. Default: the chart’s own.',
    }),
    role: z.enum(CLOUD_ROLES).optional().meta({
      description:
        'Grants worker nodes the IAM permissions that this controller needs. Its pods get "hostNetwork" so that they can use the node’s credentials. Default: none.',
    }),
    namespace: patternSchema(DNS_LABEL, 'the name of a namespace, e.g. "kube-system"')
      .default('default')
      .meta({
        description:
          'Namespace for objects that do not set one. It is created unless one of the Kubernetes manifests creates it. Default: "default".',
      }),
  })
  .refine(({ path, chart }) => (path === undefined) !== (chart === undefined), {
    error: 'exactly one of path, chart',
  })
  .refine(({ chart, values }) => chart !== undefined || values === undefined, {
    error: 'no value: "values" requires "chart"',
    path: ['values'],
  });
export type InitialResourceSource = z.output<typeof source>;

export const initialResourcesSchema = z
  .array(source, { error: 'a list of Kubernetes manifests and Helm charts' })
  .max(50)
  .refine((all) => new Set(all.map(({ name }) => name)).size === all.length, { error: 'unique names' })
  .optional()
  .meta({
    description:
      'Kubernetes manifests and Helm charts to apply, in this order: for example network policies, metrics or storage drivers. "zone update" applies the entries that have changed, and deletes the objects of removed ones. Default: none.',
  });

/** Summary of one rendered manifest or chart of the zone file. The zone store holds its objects, keyed by `digest`. */
export const renderedResourcesSchema = z.strictObject({
  name: z.string().min(1),
  digest: z.string().regex(/^[0-9a-f]{64}$/, 'a SHA-256'),
  /** Number of objects of each kind. */
  kinds: z.record(z.string(), z.int().min(1)),
  /** Number of apply stages that the border reads from the zone store. Absent in some stored zone manifests. */
  stages: z.int().min(0).optional(),
});
export type RenderedResources = z.output<typeof renderedResourcesSchema>;

export const renderedResourcesKey = (digest: string): string => `resources/${digest}.json`;

export const MAX_RENDERED_RESOURCES_BYTES = 64 * 2 ** 20;

/** The fields that every Kubernetes object must have. */
export const kubernetesObjectSchema = z.looseObject({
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
export type KubernetesObject = z.output<typeof kubernetesObjectSchema>;

/**
 * The workload kinds that call AWS, keyed by controller role. The EBS driver's DaemonSet is left out: it does not call
 * AWS, and on the host network its ports would clash with the driver's controller.
 */
const AWS_CALLERS: Readonly<Record<CloudRole, readonly string[]>> = {
  'cloud-controller': ['DaemonSet', 'Deployment'],
  'ebs-csi': ['Deployment'],
};
const workload = z.looseObject({ template: z.looseObject({ spec: z.looseObject({}) }) });

/**
 * Sets `hostNetwork` on a workload that calls AWS, so that its pods can reach the node's AWS credentials. The EBS
 * driver's chart has no Helm value for this.
 */
export function withHostNetworkForAwsAccess(
  object: KubernetesObject,
  role: CloudRole | undefined,
): KubernetesObject {
  const spec = workload.safeParse(object['spec']).data;
  if (role === undefined || spec === undefined || !AWS_CALLERS[role].includes(object.kind)) return object;
  const pod = { ...spec.template.spec, hostNetwork: true };
  return { ...object, spec: { ...spec, template: { ...spec.template, spec: pod } } };
}

/** Identifies a Kubernetes object. */
export interface ObjectRef {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly namespace?: string | undefined;
}

/** Returns a reference to a Kubernetes object, using `namespace` if the object sets none. */
export const objectRefOf = (
  { apiVersion, kind, metadata }: KubernetesObject,
  namespace: string,
): ObjectRef => ({
  apiVersion,
  kind,
  name: metadata.name,
  namespace: metadata.namespace ?? namespace,
});

/** Formats object counts by kind, e.g. `1 Deployment, 2 ConfigMap`. */
export const formatObjectCountsByKind = ({ kinds }: Pick<RenderedResources, 'kinds'>): string =>
  Object.entries(kinds)
    .map(([kind, count]) => `${count} ${kind}`)
    .join(', ') || 'no objects';
