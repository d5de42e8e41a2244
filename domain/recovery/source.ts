/** Reads what a new zone is built from: a backup, its recovery set, and the secrets that its services name. */
import { ZonewrightError } from '../errors.ts';
import { isProven, readBackups, type Backup, type BackupStore } from '../etcd/catalogue.ts';
import {
  manifestOfRecoverySet,
  revisionsOfRecoverySet,
  servicesOfRecoverySet,
  type RecoverySet,
} from '../backups/recovery-set.ts';
import { committedVersionOf, withCommittedVersion } from '../services/state/committed.ts';
import type { ServicesSpec } from '../services/spec/spec.ts';
import { secretNamesUsedByMetricGates } from '../services/state/gate-secrets.ts';
import {
  secretKey,
  storedSecretSchema,
  type SecretVersionsByName,
} from '../services/state/secret-versions.ts';
import { parseStoredJsonText } from '../store/formats.ts';
import type { ZoneManifest } from '../zone/state/zone-manifest.ts';
import { latestBackup } from '../etcd/latest.ts';

/** How the client or the activity reads the zone store. */
export interface RecoveryStore extends BackupStore {
  readonly recoverySet: (folder: string) => Promise<RecoverySet | undefined>;
}

export interface RecoverySourceName {
  readonly zone: string;
  /** Default: the newest backup that passed every check. */
  readonly backup?: string | undefined;
  /** Secrets to look up in addition to those of the services. */
  readonly secrets?: readonly string[];
}

export interface RecoverySource {
  readonly backup: Backup;
  readonly set: RecoverySet;
  /** The source zone's manifest and last committed services when the backup was taken. */
  readonly manifest: ZoneManifest;
  readonly services: ServicesSpec;
  /** The versions of the secrets that the zone store has now. A secret that it lacks is absent. */
  readonly secrets: SecretVersionsByName;
}

/** The last committed version of each service at the time of the backup. */
export const committedServicesOf = (set: RecoverySet): ServicesSpec =>
  Object.fromEntries(
    Object.entries(servicesOfRecoverySet(set).services).map(([service, recorded]) => [
      service,
      committedVersionOf(withCommittedVersion(recorded, revisionsOfRecoverySet(set, service))).spec,
    ]),
  );

/** @throws {ZonewrightError} `InvalidInput` unless the backup exists, is proven and has a recovery set */
export async function readRecoverySource(
  store: RecoveryStore,
  { zone, backup: name, secrets = [] }: RecoverySourceName,
  now: number,
): Promise<RecoverySource> {
  const backup = requireProvenBackup(await readBackups(store, zone, now), zone, name);
  const set = await store.recoverySet(backup.folder);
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

export const refuseBackup = (backup: string, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot build a zone from backup "${backup}": ${why}`);

function requireProvenBackup(backups: readonly Backup[], zone: string, name: string | undefined): Backup {
  const found = name === undefined ? latestBackup(backups) : backups.find(({ backup }) => backup === name);
  if (found === undefined)
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot find ${name === undefined ? 'a proven backup' : `backup "${name}"`} of zone "${zone}"; see "zonewright etcd backups ${zone}"`,
    );
  if (isProven(found)) return found;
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
