/** Maps each stored sample to the schema that reads it. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { z } from 'zod';
import { sealedKeySchema } from '../../activities/pki/authority-store.ts';
import { storedProofKeySchema } from '../../activities/pki/proof-key.ts';
import { proofPublicKeySchema } from '../../domain/approvals/proof-store.ts';
import { outboxSchema } from '../../clients/notify/outbox.ts';
import { operationRecordSchema } from '../../clients/runs/records.ts';
import { bakeResultSchema } from '../../domain/image/bake.ts';
import * as discovery from '../../domain/discovery/values.ts';
import { environmentRecordSchema } from '../../domain/environment.ts';
import {
  backupStartRecordSchema,
  proofRecordSchema,
  snapshotRecordSchema,
} from '../../domain/etcd/backup.ts';
import { recoverySetSchema } from '../../domain/backups/recovery-set.ts';
import { copyRecordSchema } from '../../domain/backups/replica.ts';
import { retentionRecordSchema } from '../../domain/etcd/retention-record.ts';
import { externalHostInvitationSchema } from '../../domain/hosts.ts';
import { lockStateSchema } from '../../domain/lock/leases.ts';
import {
  encryptedForMachineSchema,
  joinPhaseReportSchema,
  machineCertificatesSchema,
  machineConfigSchema,
} from '../../domain/machine-config.ts';
import { storedScheduleSchema } from '../../domain/schedules.ts';
import { servicesRecordSchema } from '../../domain/services/state/record.ts';
import { revisionsSchema } from '../../domain/services/state/revisions.ts';
import { storedSecretSchema } from '../../domain/services/state/secret-versions.ts';
import { zoneManifestSchema } from '../../domain/zone/state/zone-manifest.ts';
import { storedZoneWatchInputSchema } from '../../domain/zone/automation/watch.ts';
import { attachedClusterSchema, attachmentSchema } from '../../domain/attached-cluster.ts';
import { kmsEncryptedTextSchema } from '../../connections/backups/sealed-text.ts';
import { selfTestRecordSchema } from '../../clients/self-test/record.ts';
import {
  installationSchema,
  machineReportSchema,
  serverSettingsSchema,
} from '../../domain/control-plane/installation.ts';
import { restoreJournalSchema } from '../../domain/kubeadm/cluster-restore.ts';
import { restoreRecordSchema } from '../../domain/kubeadm/restore-record.ts';
import { rollRecordSchema } from '../../domain/node-roll/record.ts';
import { loginSettingsSchema } from '../../domain/users/login-settings.ts';

/** By the name of the format: the paths of its samples, and its schema. */
export const SCHEMAS: Readonly<Record<string, readonly [path: RegExp, schema: z.ZodType]>> = {
  manifest: [/\/manifest\.json$/, zoneManifestSchema],
  fence: [/\/fence\.json$/, lockStateSchema],
  backup: [/\/backup\.json$/, backupStartRecordSchema],
  snapshot: [/\/snapshot\.json$/, snapshotRecordSchema],
  'recovery set': [/\/recovery\.json$/, recoverySetSchema],
  proof: [/\/proofs\//, proofRecordSchema],
  retention: [/\/retention\.json$/, retentionRecordSchema],
  services: [/\/services\.json$/, servicesRecordSchema],
  revisions: [/\/revisions\//, revisionsSchema],
  secret: [/^store\/secrets\/[^/]+\.json$/, storedSecretSchema],
  schedule: [/\/schedules\//, storedScheduleSchema],
  environment: [/^store\/environment\.json$/, environmentRecordSchema],
  watch: [/^store\/watches\//, storedZoneWatchInputSchema],
  'operation record': [/^store\/operations\/.*\/\d+\.json$/, operationRecordSchema],
  'sealed key': [/\/key\.sealed$/, sealedKeySchema],
  'private key for proofs': [/^store\/approvals\/private-key\.json$/, storedProofKeySchema],
  'public key for proofs': [/^store\/approvals\/public-key\.json$/, proofPublicKeySchema],
  'machine.json': [/(^|\/)machine\//, machineConfigSchema],
  certificates: [/\/certificates\.json$/, machineCertificatesSchema],
  'copy of a backup': [/\/copy\.json$/, copyRecordSchema],
  'join report': [/\/phase\.json$/, joinPhaseReportSchema],
  "a machine's secrets": [/\/machines\/.*\/secrets\//, encryptedForMachineSchema],
  'OAuth client': [/\/secrets\/clients\//, kmsEncryptedTextSchema],
  'Secrets of resources': [/\/objects\.sealed$/, kmsEncryptedTextSchema],
  "a service's manifests": [/\/secrets\/manifests\/.*\.sealed$/, kmsEncryptedTextSchema],
  'attached cluster': [/\/attached\/prod\.json$/, attachedClusterSchema],
  attachment: [/\/attachment\.json$/, attachmentSchema],
  'restore of a cluster': [/\/cluster-restore\.json$/, restoreRecordSchema],
  "a node's restore journal": [/\/journal\.json$/, restoreJournalSchema],
  'node roll': [/\/node-roll\.json$/, rollRecordSchema],
  "the control plane's record": [/\/installation\.json$/, installationSchema],
  "the control plane's settings": [/\/decrypted\/settings\.json$/, serverSettingsSchema],
  "the control plane's report": [/\/decrypted\/report\.json$/, machineReportSchema],
  'login settings': [/\/login\.json$/, loginSettingsSchema],
  'self-test': [/\/self-test\.json$/, selfTestRecordSchema],
  invitation: [/\/invitation$/, externalHostInvitationSchema],
  'bake result': [/\/result\.json$/, bakeResultSchema],
  outbox: [/\/outbox\.json$/, outboxSchema],
  definition: [/(^|\/)discovery\/definitions\//, discovery.definitionSchema],
  member: [/(^|\/)discovery\/members\//, discovery.memberSchema],
  border: [/(^|\/)discovery\/borders\//, discovery.borderSchema],
  agent: [/(^|\/)discovery\/nodes\/.*\/agent$/, discovery.agentLivenessSchema],
  presence: [/(^|\/)discovery\/nodes\/.*\/\d+$/, discovery.instanceRegistrationSchema],
  'router report': [/(^|\/)discovery\/routers\//, discovery.routerReportSchema],
};

/** The text of each sample by its path. Each value of the discovery etcd is a sample of its own, below `discovery/`. */
export function readSamples(folder: string): ReadonlyMap<string, string> {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  return new Map(
    files.flatMap(({ parentPath, name }): [string, string][] => {
      const path = relative(folder, join(parentPath, name)).replaceAll('%3A', ':');
      const text = readFileSync(join(parentPath, name), 'utf8');
      if (name !== 'discovery.json') return [[path, text]];
      const values = Object.entries(JSON.parse(text) as Record<string, unknown>);
      return values.map(([key, value]) => [`${path.replace(/\.json$/, '')}${key}`, JSON.stringify(value)]);
    }),
  );
}

export interface StoredDocument {
  readonly format: string;
  readonly path: string;
  readonly text: string;
  readonly schema: z.ZodType;
}

/** The samples that have a schema. */
export const documentsAmong = (samples: ReadonlyMap<string, string>): StoredDocument[] =>
  Object.entries(SCHEMAS).flatMap(([format, [pattern, schema]]) =>
    [...samples]
      .filter(([path]) => pattern.test(path))
      .map(([path, text]) => ({ format, path, text, schema })),
  );

/** Paths of the values that `read` lacks or has changed. */
export function lostIn(read: unknown, stored: unknown, path = ''): string[] {
  if (typeof stored !== 'object' || stored === null) return read === stored ? [] : [path];
  if (typeof read !== 'object' || read === null) return [path];
  return Object.entries(stored).flatMap(([key, value]) =>
    lostIn(Reflect.get(read, key), value, `${path}.${key}`),
  );
}
