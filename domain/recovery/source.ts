/** What a new zone is built from: a backup, its recovery set, and the secrets that its services name. */
import { ZonewrightError } from '../errors.ts';
import type { Backup } from '../etcd/catalogue.ts';
import { revisionsOfRecoverySet, servicesOfRecoverySet, type RecoverySet } from '../backups/recovery-set.ts';
import { withCommittedVersion } from '../store/migrations/services.ts';
import { committedVersionOf } from '../services/state/committed.ts';
import type { ServicesSpec } from '../services/spec/spec.ts';
import type { SecretVersionsByName } from '../services/state/secret-versions.ts';
import type { ZoneManifest } from '../zone/state/zone-manifest.ts';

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

export const refuseBackup = (backup: string, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot build a zone from backup "${backup}": ${why}`);
