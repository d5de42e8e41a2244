/** The files of the two services: `web` is declared in a services file, and `api` is an application with a migration. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FOLDER, kubectlOnBorder, podsOf, record } from './commands.ts';
import { ingress } from '../../ingress/fixture.ts';

const IMAGE = 'zonewright.dev/busybox:1';
/** The clients of `api` reach it through an Ingress with this host. */
export const INGRESS_HOST = 'orders.example.test';
const metricJson = (value) => JSON.stringify({ data: { resultType: 'scalar', result: [0, String(value)] } });

/** Every instance answers `/` with its version, and Prometheus queries with the content of a file. */
const FILES = `mkdir -p /tmp/www/cgi-bin; cd /tmp/www; echo ok >healthz; echo $VERSION >index.html
echo '${metricJson(0)}' >/tmp/metric
cgi() { printf '#!/bin/sh\\n%s\\n' "$2" >cgi-bin/$1; chmod +x cgi-bin/$1; }
cgi metric 'head -c $CONTENT_LENGTH >/dev/null; printf "Content-Type: application/json\\r\\n\\r\\n"; cat /tmp/metric'
trap 'exit 0' TERM`;
const SERVE = 'httpd -f -p 8080 & wait';

/** `web` reads its metric from the instances of `api`. */
export const GATE = { prometheus: 'http://api.zone.local:8080/cgi-bin/metric', query: 'errors', below: 0.5 };

export async function setMetric(value) {
  record(`# the metric becomes ${value}`);
  for (const { metadata } of await podsOf('api'))
    await kubectlOnBorder(
      'exec',
      metadata.name,
      '--',
      'sh',
      '-c',
      `echo '${metricJson(value)}' >/tmp/metric`,
    );
}

/** `reason` is what the roll must say. `loses` is for how many seconds requests may fail until it has noticed. */
export const DEFECTS = {
  'has no image': { image: 'zonewright.dev/missing:1', reason: /image/i, loses: 0 },
  'answers 500': {
    serve: `rm index.html; cgi index.cgi 'printf "HTTP/1.0 500 Broken\\r\\n\\r\\n"'; ${SERVE}`,
    reason: /requests/,
    loses: 20,
  },
  crashes: {
    serve: 'httpd -p 8080; sleep 10 & wait; exit 1',
    reason: /restart|crash|exit|health/i,
    loses: 20,
    answers: true,
  },
  'is unreachable for the routers': {
    serve: 'httpd -f -p 127.0.0.1:8080 & wait',
    healthPort: 8081,
    reason: /router|reach|connect/i,
    loses: 0,
  },
};

function containersOf({ version, defect: { image = IMAGE, serve = SERVE, healthPort } }) {
  const container = (name, port, script) => ({
    name,
    image,
    port,
    version,
    args: ['sh', '-c', `${FILES}\n${script}`],
  });
  const sidecar = healthPort && container('sidecar', healthPort, `httpd -f -p ${healthPort} & wait`);
  return [container('app', 8080, serve), ...(sidecar ? [sidecar] : [])];
}

const declared = (release) => ({
  num_instances: release.count,
  min_available: 1,
  health: { path: '/healthz', port: release.defect.healthPort, interval_seconds: 1 },
  containers: containersOf(release).map(({ version, ...one }) => ({
    ...one,
    environment: { VERSION: version },
  })),
});

function manifestsOf(release) {
  const metadata = { name: release.service };
  const labels = { app: release.service };
  const containers = containersOf(release).map(({ port, version, ...one }) => ({
    ...one,
    ports: [{ containerPort: port }],
    env: [{ name: 'VERSION', value: version }],
  }));
  containers.at(-1).readinessProbe = {
    httpGet: { path: '/healthz', port: release.defect.healthPort ?? 8080 },
    periodSeconds: 1,
    timeoutSeconds: 2,
  };
  const selector = { matchLabels: labels };
  const pod = {
    containers,
    // With the default of five minutes, a day would be too short for a dead node.
    tolerations: [
      {
        key: 'node.kubernetes.io/unreachable',
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: 5,
      },
    ],
  };
  const spec = {
    replicas: release.count,
    selector,
    strategy: { rollingUpdate: { maxSurge: '100%', maxUnavailable: 0 } },
    template: { metadata: { labels }, spec: pod },
  };
  const migration = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      name: 'migrate',
      annotations: { 'helm.sh/hook': 'pre-upgrade', 'helm.sh/hook-delete-policy': 'hook-succeeded' },
    },
    spec: {
      template: {
        spec: {
          restartPolicy: 'Never',
          containers: [{ name: 'migrate', image: IMAGE, args: ['echo', release.version] }],
        },
      },
    },
  };
  return [
    migration,
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec },
    { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata, spec: { selector, minAvailable: 1 } },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] },
    },
    ingress(release.service, [[INGRESS_HOST, '/', 'Prefix', release.service]]),
  ];
}

function write(name, ...documents) {
  writeFileSync(join(FOLDER, name), documents.map((one) => JSON.stringify(one)).join('\n---\n'));
  return join(FOLDER, name);
}

/** Writes the services file of a release, and returns its path. */
export function writeRelease(release) {
  const { service, version, strategy } = release;
  if (service === 'api') write(`${version}-manifests.yaml`, ...manifestsOf(release));
  return write(`${version}.yml`, {
    [service]: {
      ...(service === 'api' ? { from: `${version}-manifests.yaml` } : declared(release)),
      public_endpoints: [{ name: service, port: 8080, scheme: 'http' }],
      strategy: { soak_seconds: 2, ...strategy },
    },
  });
}
