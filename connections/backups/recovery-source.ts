/** Reads the backup that a new zone is built from. */
import { ZonewrightError } from '../../domain/errors.ts';
import type { BackupStore } from './catalogue.ts';
import { isProven, type Backup } from '../../domain/etcd/catalogue.ts';
import { manifestOfRecoverySet, type RecoverySet } from '../../domain/backups/recovery-set.ts';
import { secretNamesUsedByMetricGates } from '../../domain/services/state/gate-secrets.ts';
import {
  secretKey,
  storedSecretSchema,
  type SecretVersionsByName,
} from '../../domain/services/state/secret-versions.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import {
  type RecoverySourceName,
  type RecoverySource,
  committedServicesOf,
  refuseBackup,
} from '../../domain/recovery/source.ts';
import type { BackupAssessment } from '../../domain/etcd/assessment.ts';
import { readAssessment } from './assessment.ts';

/** How the client or the activity reads the zone store. */
export interface RecoveryStore extends BackupStore {
  readonly recoverySet: (folder: string) => Promise<RecoverySet | undefined>;
}

/** @throws {ZonewrightError} `InvalidInput` unless the backup exists, is proven and has a recovery set */
export async function readRecoverySource(
  store: RecoveryStore,
  { zone, backup: name, secrets = [] }: RecoverySourceName,
  now: number,
): Promise<RecoverySource> {
  const backup = requireProvenBackup(await readAssessment(store, { zone, now }), zone, name);
  const set = await store.recoverySet(backup.folder);
  if (set === undefined && backup.hidden)
    throw refuseBackup(
      backup.backup,
      `a delete marker hides its recovery set; delete the markers in "${backup.folder}"`,
    );
  if (set === undefined)
    throw refuseBackup(
      backup.backup,
      `it has no recovery set, because a release before 0.3.0 took it. Only "zonewright etcd restore ${zone}" can use it; take a new backup with "zonewright etcd backup ${zone}"`,
    );
  const services = committedServicesOf(set);
  const specs = Object.values(services);
  const names = [
    ...specs.flatMap((spec) => (spec.secrets ?? []).map((secret) => secret.name)),
    ...secretNamesUsedByMetricGates(specs),
    ...secrets,
  ];
  const manifest = manifestOfRecoverySet(set);
  return { backup, set, manifest, services, secrets: await readSecretVersions(store, new Set(names)) };
}

function requireProvenBackup(
  { backups, latest }: BackupAssessment,
  zone: string,
  name: string | undefined,
): Backup {
  const found = name === undefined ? latest : backups.find(({ backup }) => backup === name);
  if (found === undefined)
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot find ${name === undefined ? 'a proven backup' : `backup "${name}"`} of zone "${zone}"; see "zonewright etcd backups ${zone}"`,
    );
  if (isProven(found)) return found;
  if (found.unavailable !== undefined) throw refuseBackup(found.backup, found.unavailable);
  const remedy =
    found.state === 'unproven' ? `; prove it with "zonewright etcd prove ${zone} ${found.backup}"` : '';
  throw refuseBackup(found.backup, `it is ${found.state}, expected a proven backup${remedy}`);
}

async function readSecretVersions(
  store: RecoveryStore,
  names: ReadonlySet<string>,
): Promise<SecretVersionsByName> {
  const found = await Promise.all(
    [...names].map(async (name) => {
      const object = await store.read(secretKey(name));
      const stored = object && parseStoredJsonText(storedSecretSchema, object.text, `secret "${name}"`);
      return stored === undefined ? [] : [[name, stored.values.map(({ version }) => version)] as const];
    }),
  );
  return Object.fromEntries(found.flat());
}
