/** A Deployment and the objects beside it, as a service's `from` holds them once the manifests have been read. */
import { z } from 'zod';
import {
  serviceObjectsSchema,
  type ListedObject,
  type ServiceObjects,
} from '../../resources/service-objects.ts';

const strings = z.record(z.string(), z.string());

const containerSchema = z.looseObject({
  name: z.string(),
  image: z.string(),
  ports: z
    .array(
      z.looseObject({
        containerPort: z.int(),
        hostPort: z.int().optional(),
        protocol: z.string().optional(),
      }),
    )
    .optional(),
  volumeMounts: z.array(z.looseObject({ name: z.string(), readOnly: z.boolean().optional() })).optional(),
  securityContext: z
    .looseObject({ capabilities: z.looseObject({ add: z.array(z.string()).optional() }).optional() })
    .optional(),
});

/** Only the fields that zonewright reads. The API server validates the others. */
export const podSpecSchema = z.looseObject({
  containers: z.array(containerSchema).min(1),
  initContainers: z.array(containerSchema).optional(),
  volumes: z
    .array(
      z.looseObject({
        name: z.string(),
        hostPath: z.looseObject({ path: z.string() }).optional(),
        image: z.looseObject({ reference: z.string().optional() }).optional(),
        persistentVolumeClaim: z.looseObject({ claimName: z.string() }).optional(),
      }),
    )
    .optional(),
  readinessGates: z.array(z.looseObject({})).optional(),
  serviceAccountName: z.string().optional(),
  subdomain: z.string().optional(),
});
export type PodSpec = z.output<typeof podSpecSchema>;

export const podTemplateSchema = z.strictObject({
  metadata: z.looseObject({ labels: strings, annotations: strings.optional() }),
  spec: podSpecSchema,
});
export type PodTemplate = z.output<typeof podTemplateSchema>;

export const containersOf = ({ containers, initContainers = [] }: PodSpec): PodSpec['containers'] => [
  ...containers,
  ...initContainers,
];

const memberSchema = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  name: z.string(),
  namespace: z.string(),
  /** Set for a workload. */
  containers: z.array(z.object({ name: z.string(), image: z.string() })).optional(),
});
export type ApplicationMember = z.output<typeof memberSchema>;

export const serviceDeploymentSchema = serviceObjectsSchema.extend({
  name: z.string(),
  template: podTemplateSchema.loose(),
  /** The services that are released first. Only a service that has run as StatefulSets names any. */
  after: z.array(z.string()),
  /** Set if the service runs as a Deployment. Otherwise it runs as StatefulSets until its next change. */
  application: z.string().optional(),
  /** Absent if the Kubernetes manifest does not set `replicas`. */
  replicas: z.int().min(0).optional(),
  /** Set if a services file names the manifests. The application is then pruned with that file. */
  isInServicesFile: z.literal(true).optional(),
  /** Set if `replicas` comes from `num_instances` in the services file. */
  overridesReplicas: z.literal(true).optional(),
  /** The keys of the service's `strategy` that come from the Deployment's annotation. */
  annotatedKeys: z.array(z.string()).optional(),
  /** Set if a later bundle has the application's other objects. */
  isSuperseded: z.literal(true).optional(),
  /** Set if the bundle has no Deployment, because the service ran as StatefulSets. */
  isTemplateOnly: z.literal(true).optional(),
  /** Set if the application holds AWS credentials or a role, which a drill takes away. */
  usesAws: z.literal(true).optional(),
  /** Set in a drill, which runs the objects of the backup instead of applying the bundle. */
  isRestored: z.literal(true).optional(),
  /** Set if the service stands for an application without a Deployment. `template` is then a placeholder. */
  hasNoDeployment: z.literal(true).optional(),
  /** With `hasNoDeployment`: the main objects, which identify the application and are shown for it. */
  members: z.array(memberSchema).optional(),
});
export type ServiceDeployment = z.output<typeof serviceDeploymentSchema>;

/** The application of a service that runs as a Deployment. */
export const applicationOf = (
  spec: { readonly from?: ServiceDeployment | undefined } | undefined,
): string | undefined => spec?.from?.application;

export const hasSameManifests = (
  one: ServiceObjects | undefined,
  other: ServiceObjects | undefined,
): boolean => one?.bundle === other?.bundle && one?.mapRegistry?.join() === other?.mapRegistry?.join();

export const autoscalerOf = (from: ServiceObjects | undefined): ListedObject | undefined =>
  from?.objects.find(({ role }) => role === 'autoscaler');

type ObjectName = Pick<ListedObject, 'apiVersion' | 'kind' | 'name' | 'namespace'>;

/** Identifies an object, whichever version of its API group it is written in. */
export const objectKey = ({ apiVersion, kind, namespace, name }: ObjectName): string =>
  [apiVersion.replace(/[^/]+$/, ''), kind, namespace, name].join(' ');

/** Bundles are sealed with KMS, and all zones share them. */
export const BUNDLES_FOLDER = 'secrets/manifests/';
export const bundleKey = (digest: string): string => `${BUNDLES_FOLDER}${digest}.sealed`;
export const MAX_BUNDLE_BYTES = 8 * 2 ** 20;

/** The id under which a border receives a bundle. It is not a valid service name. */
export const bundlesDeliveryId = (service: string): string => `manifests_${service}`;

/** What is expected of a volume claim with this spec, if two generations cannot mount it at once. */
export function unshareableClaimProblem(spec: unknown): string | undefined {
  const modes = z.object({ accessModes: z.array(z.string()) }).safeParse(spec).data?.accessModes;
  return modes?.every((mode) => mode.startsWith('ReadWriteOnce'))
    ? `ReadWriteMany or ReadOnlyMany, because old and new pods run side by side during a roll and cannot share a ${modes[0]} volume`
    : undefined;
}
