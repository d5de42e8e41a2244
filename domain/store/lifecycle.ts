/**
 * The lifecycle rules of the zone store's bucket, as CloudFormation names them. By default, only index entries, audit logs and
 * the control plane's older copies expire. S3 selects by prefix and age, and cannot tell whether a zone, a backup or a
 * running operation still needs an object.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-properties-s3-bucket-rule.html
 */
import { AUDIT_LOG_DAYS, AUDIT_STORE_FOLDER } from './audit-log.ts';
import { OPERATION_INDEX_FOLDER } from './operation-index.ts';
import { MACHINE_OUTPUT_FOLDER } from '../control-plane/installation.ts';

export interface StoreLifecycleRule {
  readonly Id: string;
  readonly Status: 'Enabled';
  /** Default: the whole bucket. */
  readonly Prefix?: string;
  readonly AbortIncompleteMultipartUpload?: { readonly DaysAfterInitiation: number };
  readonly ExpirationInDays?: number;
  readonly ExpiredObjectDeleteMarker?: true;
  readonly NoncurrentVersionExpiration?: { readonly NoncurrentDays: number };
  readonly Transitions?: readonly { readonly StorageClass: string; readonly TransitionInDays: number }[];
}

/**
 * Prefixes whose old versions nothing reads. These are left out on purpose:
 *
 * - `zones/` and `machines/`, where backups and restores refer to a snapshot by version id, which need not be current
 * - `secrets/` and `approvals/`, which hold keys
 * - `operations/`, where an old version is the original of an audit record that was overwritten or deleted
 */
const OLD_VERSIONS_UNUSED = [
  'bakes/',
  'environment.json',
  'notifications/',
  'resources/',
  'schedules/',
  'services/',
  'watches/',
];

/** Folders whose objects accumulate and are rarely read. Intelligent-Tiering costs less and reads just as fast. */
const RARELY_READ = ['bakes', 'operations', 'recipes', 'resources', 'services'];

const DEFAULT_RULES: readonly StoreLifecycleRule[] = [
  {
    Id: 'remove-incomplete-uploads-and-delete-markers',
    Status: 'Enabled',
    AbortIncompleteMultipartUpload: { DaysAfterInitiation: 7 },
    // Only a marker that has no versions left behind it.
    ExpiredObjectDeleteMarker: true,
  },
  {
    Id: 'expire-operation-index',
    Status: 'Enabled',
    Prefix: OPERATION_INDEX_FOLDER,
    // Readers use the entries of the last day, and any older one as evidence that the index is being written.
    ExpirationInDays: 30,
    NoncurrentVersionExpiration: { NoncurrentDays: 1 },
  },
  {
    Id: 'expire-audit-logs',
    Status: 'Enabled',
    Prefix: AUDIT_STORE_FOLDER,
    ExpirationInDays: AUDIT_LOG_DAYS,
    // An old version is the original of an object that was overwritten, so it stays long enough to be noticed.
    NoncurrentVersionExpiration: { NoncurrentDays: 30 },
  },
  {
    Id: 'expire-old-control-plane-copies',
    Status: 'Enabled',
    Prefix: MACHINE_OUTPUT_FOLDER,
    NoncurrentVersionExpiration: { NoncurrentDays: 2 },
  },
  ...RARELY_READ.map((folder): StoreLifecycleRule => ({
    Id: `transition-${folder}`,
    Status: 'Enabled',
    Prefix: `${folder}/`,
    Transitions: [{ StorageClass: 'INTELLIGENT_TIERING', TransitionInDays: 30 }],
  })),
];

/** @param keepOldVersionsDays the context's setting; without it, old versions are kept */
export function storeLifecycleRules(keepOldVersionsDays?: number): readonly StoreLifecycleRule[] {
  if (keepOldVersionsDays === undefined) return DEFAULT_RULES;
  const expirations = OLD_VERSIONS_UNUSED.map((Prefix): StoreLifecycleRule => ({
    Id: `expire-old-versions-of-${Prefix.replace('/', '')}`,
    Status: 'Enabled',
    Prefix,
    NoncurrentVersionExpiration: { NoncurrentDays: keepOldVersionsDays },
  }));
  return [...DEFAULT_RULES, ...expirations];
}
