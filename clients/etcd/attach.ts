/** Attaches an existing cluster for backups, or changes its settings. Nothing is saved unless every check passes. */
import { accessSync, constants } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../bin/installation.ts';
import { defaultScratchFolder, readAttachment, writeAttachment } from '../../connections/attachments.ts';
import { withAws } from '../../connections/aws.ts';
import { assertStoreUsable } from '../../connections/backups/store-check.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { readTextWithEtag, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import {
  attachedClusterKey,
  attachedClusterNameSchema,
  attachedClusterSchema,
  readableSecretsWarnings,
  type AttachedCluster,
  type Attachment,
  type InspectCluster,
  type StoreOptions,
} from '../../domain/attached-cluster.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { contextForAttaching } from './attach-context.ts';
import {
  assessBackupsWith,
  listZoneBackups,
  readExpiryRuleWarnings,
  readKeyIds,
} from '../../planning/etcd/backups.ts';
import { checkKeyFile, type KeyChoice } from './attach-key.ts';

export interface AttachOptions extends StoreOptions {
  readonly endpoints?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly kubeconfig?: string | false;
  readonly encryptionConfig?: string;
  readonly keyFile?: string;
  readonly replaceKey?: boolean;
  readonly scratchDir?: string;
}

export interface AttachResult {
  readonly context: string;
  readonly bucket: string;
  readonly cluster: AttachedCluster;
  readonly warnings: readonly string[];
}

const KUBEADM_ETCD: Attachment['etcd'] = {
  endpoints: ['https://127.0.0.1:2379'],
  caFile: '/etc/kubernetes/pki/etcd/ca.crt',
  certFile: '/etc/kubernetes/pki/apiserver-etcd-client.crt',
  keyFile: '/etc/kubernetes/pki/apiserver-etcd-client.key',
};

export async function attachCluster(
  name: string,
  options: AttachOptions,
  report: (line: string) => void,
  confirm?: KeyChoice['confirm'],
): Promise<AttachResult> {
  parse(attachedClusterNameSchema, name, "the cluster's name");
  const { context, save } = await contextForAttaching(options);
  const { bucket } = context.store;
  const saved = readAttachment(context.name, name);
  const attachment = withOptions(saved ?? kubeadmDefaults(context.name, name, options), options);
  // Loaded by path, because `clients/` must not import `workers/`.
  const { inspectCluster } = (await import(pathToFileURL(modulePath('workers/inspect-cluster.ts')).href)) as {
    inspectCluster: InspectCluster;
  };
  const { facts, members, kubeconfig, warnings } = await inspectCluster(attachment, report);
  const { snapshotKeyFile: keyFile } = attachment;
  const wanted: AttachedCluster = {
    format: 1,
    name,
    environment: context.environment.name,
    state: 'attached',
    attachedAt: new Date().toISOString(),
    actor: currentUserIdentity(),
    host: hostname(),
    ...facts,
    snapshotsEncrypted: keyFile !== undefined,
    encryptedSince: keyFile && new Date().toISOString(),
    keyId: keyFile && (await readKeyIds(keyFile))[0],
  };
  const keys =
    keyFile === undefined
      ? undefined
      : { keyFile, earlierFile: saved?.snapshotKeyFile, replaceKey: options.replaceKey === true, confirm };
  const { cluster, changes } = await storeRecord(context, wanted, keys);
  save();
  writeAttachment(context.name, name, { ...attachment, members: [...members], kubeconfig });
  return {
    context: context.name,
    bucket,
    cluster,
    warnings: [
      ...warnings,
      ...changes,
      ...readableSecretsWarnings(cluster, bucket),
      ...(await readableBackupsWarnings(context, cluster)),
      ...(await readExpiryRuleWarnings(context, name)),
    ],
  };
}

async function readableBackupsWarnings(
  context: ZonewrightContext,
  { name, snapshotsEncrypted, secretsEncrypted }: AttachedCluster,
): Promise<string[]> {
  if (!snapshotsEncrypted || secretsEncrypted) return [];
  const readable = (await listZoneBackups(context, name)).filter(
    ({ snapshot }) => snapshot && !snapshot.encryption,
  );
  return readable.length === 0
    ? []
    : [
        `${readable.length} earlier backups are not encrypted, and stay readable until retention deletes them; "zonewright etcd backups ${name}" marks them`,
      ];
}

function kubeadmDefaults(context: string, name: string, { cacert }: AttachOptions): Attachment {
  const defaults = {
    format: 1,
    etcd: KUBEADM_ETCD,
    scratchFolder: defaultScratchFolder(context, name),
  } as const;
  // With another CA, this machine's kubeconfig may well belong to another cluster.
  if (cacert !== undefined && cacert !== KUBEADM_ETCD.caFile) return defaults;
  const file = '/etc/kubernetes/admin.conf';
  try {
    accessSync(file, constants.R_OK);
    return { ...defaults, kubeconfig: { file } };
  } catch {
    return defaults;
  }
}

function withOptions(
  { etcd, ...base }: Attachment,
  { endpoints, kubeconfig, ...files }: AttachOptions,
): Attachment {
  const path = (given: string | undefined): string | undefined => given && resolve(given);
  // etcdctl accepts an endpoint without a scheme.
  const urlOf = (endpoint: string): string =>
    endpoint
      .trim()
      .replace(/^(?!\w+:\/\/)/, 'https://')
      .replace(/\/$/, '');
  return {
    ...base,
    etcd: {
      endpoints: endpoints?.split(',').map(urlOf) ?? etcd.endpoints,
      caFile: path(files.cacert) ?? etcd.caFile,
      certFile: path(files.cert) ?? etcd.certFile,
      keyFile: path(files.key) ?? etcd.keyFile,
    },
    ...(kubeconfig !== undefined && {
      kubeconfig: kubeconfig === false ? undefined : { file: resolve(kubeconfig) },
    }),
    encryptionConfig: path(files.encryptionConfig) ?? base.encryptionConfig,
    snapshotKeyFile: path(files.keyFile) ?? base.snapshotKeyFile,
    scratchFolder: path(files.scratchDir) ?? base.scratchFolder,
  };
}

/** Returns the stored record, and warnings about what has changed. */
const storeRecord = (
  context: ZonewrightContext,
  wanted: AttachedCluster,
  keys: KeyChoice | undefined,
): Promise<{ cluster: AttachedCluster; changes: string[] }> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const key = attachedClusterKey(wanted.name);
    await assertStoreUsable(aws.s3, bucket);
    for (;;) {
      const stored = await readTextWithEtag(aws, bucket, key);
      const earlier = stored && parseStoredJsonText(attachedClusterSchema, stored.text, `"${key}"`);
      const cluster = earlier ? replacing(earlier, wanted) : wanted;
      const isSame = earlier?.attachedAt === cluster.attachedAt;
      const changes = isSame
        ? [...restoreWarnings(earlier, cluster), ...firstKeyWarnings(earlier, cluster)]
        : [];
      if (isSame && keys) {
        const assessment = await assessBackupsWith(aws, context, { zone: wanted.name });
        // Detaching ends a cluster's settings, its key among them.
        const replaceKey = keys.replaceKey || earlier.state === 'detached';
        changes.push(...(await checkKeyFile(assessment, { ...keys, replaceKey })));
      }
      if (await writeTextIfUnchanged(aws, { bucket, key }, JSON.stringify(cluster), stored?.etag))
        return { cluster, changes };
    }
  });

const firstKeyWarnings = (earlier: AttachedCluster, { snapshotsEncrypted }: AttachedCluster): string[] =>
  snapshotsEncrypted && !earlier.snapshotsEncrypted
    ? [
        'a CronJob or another machine encrypts only once it has the key too: print the CronJob again, or attach there with --key-file',
      ]
    : [];

const restoreWarnings = (earlier: AttachedCluster, { name, etcd }: AttachedCluster): string[] =>
  earlier.etcd.clusterId === etcd.clusterId
    ? []
    : [
        `this is not the etcd that was attached as ${name} on ${earlier.host}. After a restore, that is as it should be. If this is a copy and the original still runs, take no backup, and attach the copy under another name`,
      ];

/** A different cluster gets a new `attachedAt`, so that retention can tell the two clusters' backups apart. */
function replacing(earlier: AttachedCluster, wanted: AttachedCluster): AttachedCluster {
  const { name, state, attachedAt, host } = earlier;
  const isSame =
    earlier.uid && wanted.uid ? earlier.uid === wanted.uid : earlier.etcd.clusterId === wanted.etcd.clusterId;
  const refuse = (why: string, remedy: string): never => {
    throw new ClientError('refused', `Cannot attach "${name}": ${why}`, {
      expectation: `${remedy}, or "zonewright etcd detach ${name}" first`,
    });
  };
  if (state === 'attached' && !isSame)
    refuse(`another cluster is attached under this name, on ${host}`, 'another name');
  if (state === 'attached' && earlier.snapshotsEncrypted && !wanted.snapshotsEncrypted)
    refuse(`its snapshots are encrypted with a key on ${host}`, '--key-file');
  // Keep the fields that later releases wrote, but drop `kubernetesVersion` if there is no kubeconfig any more.
  if (!isSame) return wanted;
  const { encryptedSince } = earlier.snapshotsEncrypted && wanted.snapshotsEncrypted ? earlier : wanted;
  return { ...earlier, kubernetesVersion: undefined, ...wanted, attachedAt, encryptedSince };
}
