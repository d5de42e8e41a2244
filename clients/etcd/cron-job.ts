/** Renders the Kubernetes CronJob that backs up an attached cluster with one-shot commands. */
import { readFileSync } from 'node:fs';
import { stringify } from 'yaml';
import { readAttachment } from '../../connections/attachments.ts';
import { loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { etcdOfAllMembers, type Attachment } from '../../domain/attached-cluster.ts';
import type { ClusterObject } from '../../domain/objects/object.ts';
import { manifestsYaml } from '../../domain/objects/yaml.ts';
import { cronCadence, cronProblem, scheduleTimeouts } from '../../domain/schedules.ts';
import type { AttachResult } from './attach.ts';
import { isLoopbackAddress } from '../../domain/network/host-port.ts';
import { portableCron } from '../../domain/cron.ts';

export interface CronJobSettings {
  readonly schedule: string;
  readonly image: string;
}

const NAMESPACE = 'kube-system';
const CONTEXT = 'backups';
const ETCD_FILES = ['caFile', 'certFile', 'keyFile'] as const;
const CONTROL_PLANE = 'node-role.kubernetes.io/control-plane';
const KEY_FILE = 'backup.key';
const RECEIVERS_FILE = 'receivers.yaml';

/** Returns `undefined` if no CronJob is asked for. @throws {ClientError} if the options are invalid */
export function parseCronJobSettings(
  schedule: string | undefined,
  image: string | undefined,
): CronJobSettings | undefined {
  if (schedule === undefined && image === undefined) return undefined;
  if (schedule === undefined) throw new ClientError('usage', 'Cannot use --image without --cron-job');
  const problem = cronProblem(schedule);
  if (problem !== undefined)
    throw new ClientError('usage', `Cannot use --cron-job "${schedule}"`, { expectation: problem });
  if (image !== undefined && /^\w[\w./:@-]*$/.test(image)) return { schedule: portableCron(schedule), image };
  throw new ClientError(
    'usage',
    `Cannot print a CronJob ${image === undefined ? 'without --image' : `with --image "${image}"`}`,
    {
      expectation:
        'the image that you have built with "docker build --target backup" and pushed to your registry',
    },
  );
}

/** Returns the Kubernetes manifests, and what the user has to do besides applying them. They hold no secret. */
export function renderCronJob(
  { context: contextName, cluster: { name } }: AttachResult,
  settings: CronJobSettings,
): { readonly yaml: string; readonly steps: readonly string[] } {
  const attachment = readAttachment(contextName, name) as Attachment;
  const metadata = { name: `zonewright-backup-${name}`, namespace: NAMESPACE };
  const files = configFiles(loadContext(contextName), name, attachment);
  const data = Object.fromEntries(Object.entries(files).map(([path, text]) => [keyOfPath(path), text]));
  const objects: ClusterObject[] = [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    {
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata,
      spec: cronJobSpec(settings, podSpec(name, settings, attachment, Object.keys(files))),
    },
  ];
  const create = `kubectl -n ${NAMESPACE} create secret generic ${metadata.name}`;
  const steps = [
    'Put AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, for an outside monitor, ZONEWRIGHT_BACKUP_PING_URL into backup.env. Then run:',
    `  ${create} --from-env-file=backup.env`,
    ...(attachment.snapshotKeyFile === undefined
      ? []
      : [`  ${create}-key --from-file=${KEY_FILE}=${attachment.snapshotKeyFile}`]),
    "For notifications, put your receivers' secrets into backup.env too, and run:",
    `  ${create}-notify --from-file=${RECEIVERS_FILE}=${process.env['ZONEWRIGHT_NOTIFY'] || RECEIVERS_FILE} --from-literal=path=/notify/${RECEIVERS_FILE}`,
  ];
  return { yaml: manifestsYaml(objects), steps };
}

const keyOfPath = (path: string): string => path.replaceAll('/', '.');
const isLoopback = (endpoint: string): boolean => isLoopbackAddress(new URL(endpoint).host);

/** On the pod network, other processes of the node cannot reach the temporary Temporal, which has no authentication. */
const needsHostNetwork = (attachment: Attachment): boolean =>
  etcdOfAllMembers(attachment).endpoints.every(isLoopback);

/** The files of ZONEWRIGHT_HOME, by path. */
function configFiles(
  { aws, store, environment }: ZonewrightContext,
  name: string,
  attachment: Attachment,
): Record<string, string> {
  const { region, endpoint, caFile } = aws;
  const context = {
    aws: { region, endpoint, caFile: caFile && '/config/store-ca.crt' },
    store: { bucket: store.bucket },
    environment: { name: environment.name },
  };
  const inPod: Attachment = {
    format: 1,
    etcd: {
      endpoints: etcdOfAllMembers(attachment).endpoints.filter(
        (one) => needsHostNetwork(attachment) || !isLoopback(one),
      ),
      caFile: '/etcd/caFile',
      certFile: '/etcd/certFile',
      keyFile: '/etcd/keyFile',
    },
    snapshotKeyFile: attachment.snapshotKeyFile && `/key/${KEY_FILE}`,
    scratchFolder: '/tmp/scratch',
  };
  return {
    [`contexts/${CONTEXT}.yaml`]: stringify(context),
    [`attached/${CONTEXT}/${name}.json`]: `${JSON.stringify(inPod, undefined, 2)}\n`,
    // A bundle may also hold a private key.
    ...(caFile && {
      'store-ca.crt':
        readFileSync(caFile, 'utf8')
          .match(/-+BEGIN CERTIFICATE[^]+?END CERTIFICATE-+/g)
          ?.join('\n') ?? '',
    }),
  };
}

const cronJobSpec = ({ schedule }: CronJobSettings, pod: object): object => ({
  schedule,
  timeZone: 'Etc/UTC',
  concurrencyPolicy: 'Forbid',
  jobTemplate: {
    spec: {
      // An open problem would fail a second attempt too, which would only add a backup.
      backoffLimit: 0,
      activeDeadlineSeconds: Math.floor(scheduleTimeouts(cronCadence(schedule).everyMs).runMs / 1000),
      template: { spec: pod },
    },
  },
});

function podSpec(
  name: string,
  { image }: CronJobSettings,
  attachment: Attachment,
  paths: readonly string[],
): object {
  const own = `zonewright-backup-${name}`;
  const volumes = [
    {
      at: '/config',
      name: 'config',
      configMap: { name: own, items: paths.map((path) => ({ key: keyOfPath(path), path })) },
    },
    { at: '/tmp', name: 'scratch', emptyDir: {} },
    { at: '/notify', name: 'notify', secret: { secretName: `${own}-notify`, optional: true } },
    // Single files, because their folders also hold the keys of the CAs.
    ...ETCD_FILES.map((file) => ({
      at: `/etcd/${file}`,
      name: `etcd-${file.toLowerCase()}`,
      hostPath: { path: attachment.etcd[file], type: 'File' },
    })),
    ...(attachment.snapshotKeyFile === undefined
      ? []
      : [{ at: '/key', name: 'key', secret: { secretName: `${own}-key`, defaultMode: 0o400 } }]),
  ];
  const container = {
    name: 'backup',
    image,
    args: ['etcd', 'backup', name, '--strict'],
    env: [
      { name: 'ZONEWRIGHT_HOME', value: '/config' },
      { name: 'ZONEWRIGHT_CONTEXT', value: CONTEXT },
      { name: 'ZONEWRIGHT_ACTOR', value: `cronjob:${own}` },
      // Without this Secret, the variable is not set.
      {
        name: 'ZONEWRIGHT_NOTIFY',
        valueFrom: { secretKeyRef: { name: `${own}-notify`, key: 'path', optional: true } },
      },
    ],
    envFrom: [{ secretRef: { name: own } }],
    resources: { requests: { cpu: '100m', memory: '600Mi' }, limits: { cpu: '1', memory: '1536Mi' } },
    // Only root can read etcd's client key on a kubeadm node.
    securityContext: {
      runAsUser: 0,
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    },
    volumeMounts: volumes.map(({ at, name: volume }) => ({
      name: volume,
      mountPath: at,
      readOnly: volume !== 'scratch',
    })),
  };
  return {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    ...(needsHostNetwork(attachment) && { hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' }),
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: CONTROL_PLANE, operator: 'Exists' }] }],
        },
      },
    },
    tolerations: [{ key: CONTROL_PLANE, operator: 'Exists' }],
    containers: [container],
    volumes: volumes.map(({ at: _at, ...volume }) => volume),
  };
}
