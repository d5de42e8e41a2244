/** Small Kubernetes objects, and their reading as services. */

export const object = (kind, name, fields = {}, apiVersion = 'v1') => ({
  apiVersion,
  kind,
  metadata: { name },
  ...fields,
});

export const deployment = (
  name,
  { tag = '1', container = {}, pod = {}, spec = {}, labels = { app: name }, annotations = {} } = {},
) =>
  object(
    'Deployment',
    name,
    {
      spec: {
        replicas: 2,
        selector: { matchLabels: labels },
        template: {
          metadata: { labels, annotations },
          spec: {
            containers: [
              {
                name: 'app',
                image: `web:${tag}`,
                ports: [{ name: 'http', containerPort: 8080 }],
                ...container,
              },
            ],
            ...pod,
          },
        },
        ...spec,
      },
    },
    'apps/v1',
  );

/** A StatefulSet or a DaemonSet with the pods of `deployment`. */
export const workload = (kind, name, { spec = {}, ...options } = {}) => ({
  ...deployment(name, {
    ...options,
    spec: { ...(kind === 'DaemonSet' && { replicas: undefined }), ...spec },
  }),
  kind,
});

export const service = (name, selector = { app: name }) =>
  object('Service', name, { spec: { selector, ports: [{ port: 80, targetPort: 'http' }] } });

export const autoscaler = (name, minReplicas) =>
  object(
    'HorizontalPodAutoscaler',
    name,
    {
      spec: {
        minReplicas,
        maxReplicas: 6,
        scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name },
      },
    },
    'autoscaling/v2',
  );

export const claim = (name, mode) =>
  object('PersistentVolumeClaim', name, {
    spec: { accessModes: [mode], resources: { requests: { storage: '1Gi' } } },
  });
export const mounting = (claimName) => ({
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
});

/** A Deployment with its Service, and a ConfigMap and a Secret that its pods read. */
export const application = (name, { colour = 'blue', password = 'first-password', ...options } = {}) => [
  deployment(name, {
    container: { envFrom: [{ configMapRef: { name } }, { secretRef: { name } }] },
    ...options,
  }),
  service(name, options.labels),
  object('ConfigMap', name, { data: { colour } }),
  object('Secret', name, { stringData: { password } }),
];

export { asYaml, read } from './read-manifests.ts';

export const annotated = (one, annotations) => ({ ...one, metadata: { ...one.metadata, annotations } });

/** @param tag selects what the simulated pod does */
export const job = (name, tag = '1', spec = {}) =>
  object(
    'Job',
    name,
    {
      spec: {
        backoffLimit: 0,
        template: { spec: { restartPolicy: 'Never', containers: [{ name: 'job', image: `job:${tag}` }] } },
        ...spec,
      },
    },
    'batch/v1',
  );

export const hook = (one, events, more = {}) => annotated(one, { 'helm.sh/hook': events, ...more });
