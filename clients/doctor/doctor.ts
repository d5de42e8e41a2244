/** Read-only preflight checks of everything that an environment needs before zones are created in it. */
import { asClientError, withAws, isAccessDenied } from '../../connections/aws.ts';
import { type ZonewrightContext, assertContextHasDomain } from '../../connections/contexts.ts';
import { missingWorkerAdvice, versionsWithoutWorkers } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import { awsErrorRemedy } from '../../domain/failures/remedies.ts';
import {
  accountMismatchIssues,
  getCallerIdentity,
  type AwsCallerIdentity,
} from '../../planning/account/account.ts';
import { listAvailabilityZones } from '../../planning/account/offers.ts';
import { validateZoneFile } from '../../planning/zones/prepare.ts';
import { zoneStoreIssues } from '../../planning/account/zone-store.ts';
import { dnsDelegationIssues } from '../../planning/account/delegation.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import {
  findMissingTemporalWorkerPermissions,
  temporalWorkerPrincipalArns,
  type DoctorContext,
} from './permissions.ts';
import { findPayloadKeyIssues, findWorkersWithOtherKeys, findZonesWithoutProxy } from './payload-keys.ts';
import { findReplicaIssues, findSealingKeyIssues } from './replica.ts';
import { isThrottled, type SkippedCheckReporter } from './skipping.ts';
import { findEbsKmsKeyIssues } from './volume-keys.ts';
import { MINIMUM_QUOTA_NEEDS, quotaIssues } from '../../planning/account/quotas.ts';
import { temporalNamespaceIssues } from '../setup/temporal.ts';
import { findBorderConnectionIssues } from './zone-proxy.ts';
import { findChosenSessionNames, sharedRolesOf } from './people.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';
import { listObjects } from '../../connections/zone-store.ts';
import { ATTACHED_CLUSTERS_PREFIX, type AttachedCluster } from '../../domain/attached-cluster.ts';
import { listAttachedClusters } from '../../planning/etcd/attached-clusters.ts';
import { findClusterAccessIssues, findClusterBackupIssues } from './attached-clusters.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { findZoneBackupIssues } from './backups.ts';

export interface DoctorIssue extends InputIssue {
  /** Name of the check that failed, e.g. `store`. */
  readonly check: string;
}

export interface DoctorReport {
  /** The AWS identity that ran the checks. Absent if it could not be determined. */
  readonly caller?: AwsCallerIdentity;
  readonly checks: readonly { readonly check: string; readonly passed: boolean }[];
  readonly shortfalls: readonly DoctorIssue[];
  /** The checks, or parts of checks, that these credentials could not run. A fully skipped check is not in `checks`. */
  readonly skipped: readonly { readonly check: string; readonly reason: string }[];
}

export interface DoctorOptions {
  /** The Temporal worker roles whose permissions are checked. */
  readonly roles: readonly WorkerRole[];
  /** Path of a zone file to check against the account's quotas and available instance types. */
  readonly file?: string | undefined;
  /** Set when running with a Temporal worker's credentials: a check that AWS denies is skipped instead of failed. */
  readonly onWorker?: boolean;
}

/** Returns an empty issue list, for a check that throws if it finds a problem. */
const noIssues = (): readonly InputIssue[] => [];

type Check = readonly [check: string, run: (skip: SkippedCheckReporter) => Promise<readonly InputIssue[]>];

/** Runs all checks concurrently and returns every problem found. */
export async function runDoctorChecks(
  context: ZonewrightContext,
  { roles, file, onWorker = false }: DoctorOptions,
): Promise<DoctorReport> {
  if (file !== undefined) assertContextHasDomain(context);
  if (isBackupOnlyContext(context)) return checkBackupOnlyContext(context);
  return withAws(context, async (aws) => {
    const temporal = runCheck(context, [
      'temporal',
      (skip) => findBorderConnectionIssues(context, aws, skip),
    ]);
    const namespace = checkTemporalNamespace(context);
    let caller: AwsCallerIdentity | undefined;
    const credentials = await runCheck(context, [
      'credentials',
      async () => accountMismatchIssues(context, (caller = await getCallerIdentity(aws))),
    ]);
    const others = caller === undefined ? [] : checksOf({ aws, context, caller, onWorker }, roles, file);
    const outcomes = [
      ...(await Promise.all([
        credentials,
        ...others.map((one) => runCheck(context, one, onWorker)),
        temporal,
      ])),
      ...(await namespace),
    ];
    const hasStore = outcomes.some(
      ({ check, issues }) =>
        check === 'store' && !issues.some(({ path }) => path === 'store' || path === 'store.bucket'),
    );
    const clusters =
      hasStore && !onWorker
        ? [...(await checkZoneBackups(context)), ...(await checkAttachedClusters(context))]
        : [];
    return { ...(caller && { caller }), ...reportOf([...outcomes, ...clusters]) };
  });
}

const reportOf = (outcomes: readonly Outcome[]): DoctorReport => ({
  checks: outcomes
    .filter(({ ran }) => ran)
    .map(({ check, issues }) => ({ check, passed: issues.length === 0 })),
  shortfalls: outcomes.flatMap(({ check, issues }) => issues.map((issue) => ({ check, ...issue }))),
  skipped: outcomes.flatMap(({ check, skipped }) => skipped.map((reason) => ({ check, reason }))),
});

/** The bucket may be on any S3-compatible server, so no other AWS service is asked. */
async function checkBackupOnlyContext(context: ZonewrightContext): Promise<DoctorReport> {
  const list = () =>
    withAws(context, (aws) => listObjects(aws, context.store.bucket, ATTACHED_CLUSTERS_PREFIX));
  const [store, namespace] = await Promise.all([
    runCheck(context, ['store', () => list().then(noIssues)]),
    checkTemporalNamespace(context),
  ]);
  return reportOf([
    store,
    ...namespace,
    ...(store.issues.length === 0 ? await checkAttachedClusters(context) : []),
  ]);
}

/** The check is listed only if it has something to say, because `doctor` is often run before there is a zone. */
async function checkZoneBackups(context: ZonewrightContext): Promise<Outcome[]> {
  const outcome = await runCheck(
    context,
    ['backups of zones', (skip) => findZoneBackupIssues(context, skip)],
    true,
  );
  return outcome.issues.length + outcome.skipped.length > 0 ? [outcome] : [];
}

async function checkAttachedClusters(context: ZonewrightContext): Promise<Outcome[]> {
  let clusters: readonly AttachedCluster[] = [];
  const list = async (): Promise<InputIssue[]> => {
    const issues: InputIssue[] = [];
    const onUnreadable = ({ message }: Error): void =>
      void issues.push({ path: 'attached clusters', value: message, expected: 'a readable record' });
    clusters = await withAws(context, (aws) => listAttachedClusters(aws, context.store.bucket, onUnreadable));
    return issues;
  };
  const listing = await runCheck(context, ['attached clusters', list], true);
  const outcomes = clusters.flatMap((one) => [
    runCheck(context, [`access to ${one.name}`, (skip) => findClusterAccessIssues(context, one, skip)]),
    runCheck(context, [`backups of ${one.name}`, () => findClusterBackupIssues(context, one)]),
  ]);
  return [...(listing.ran && listing.issues.length === 0 ? [] : [listing]), ...(await Promise.all(outcomes))];
}

function checksOf(examiner: DoctorContext, roles: readonly WorkerRole[], file: string | undefined): Check[] {
  const { aws, context, caller } = examiner;
  const settings = context.store.replica;
  const replica: Check[] =
    settings === undefined ? [] : [['replica', (skip) => findReplicaIssues(examiner, settings, skip)]];
  const encryption: Check[] =
    context.payloadEncryption === undefined
      ? []
      : [
          ['payload keys', () => findPayloadKeyIssues(examiner, roles)],
          ['zones behind the proxy', () => findZonesWithoutProxy(examiner)],
        ];
  const people: Check[] =
    sharedRolesOf(context).size === 0 ? [] : [['people', (skip) => findChosenSessionNames(examiner, skip)]];
  const delegation: Check[] =
    context.environment.publicDomain === false
      ? []
      : [['delegation', () => dnsDelegationIssues(aws, context)]];
  const zone: Check[] =
    file === undefined ? [] : [[file, () => validateZoneFile(context, aws, file).then(noIssues)]];
  return [
    ...roles.map((role): Check => [
      `permissions of ${role}`,
      (skip) => findMissingTemporalWorkerPermissions(examiner, role, skip),
    ]),
    ['store', () => checkStore(examiner, roles)],
    ...replica,
    ...people,
    ...encryption,
    [
      'quotas',
      async () =>
        quotaIssues(aws, context, {
          ...MINIMUM_QUOTA_NEEDS,
          ...((await validSpecOf(file))?.network.vpc && { vpcs: 0 }),
        }),
    ],
    ['availability zones', () => listAvailabilityZones(aws).then(noIssues)],
    ...delegation,
    [
      'volume keys',
      async (skip) => {
        const spec = await validSpecOf(file);
        const principals = () => temporalWorkerPrincipalArns(examiner, 'aws');
        return findEbsKmsKeyIssues(aws, { accountId: caller.accountId, principals, spec }, skip);
      },
    ],
    ...zone,
  ];
}

/**
 * Checks the zone store. On a Temporal worker's machine, retries with the worker's IAM role: the machine's own
 * credentials might only allow assuming that role, and S3 then responds as if another account owned the bucket.
 */
async function checkStore(doctor: DoctorContext, [role]: readonly WorkerRole[]): Promise<InputIssue[]> {
  const { aws, context, caller, onWorker } = doctor;
  const issues = await zoneStoreIssues(aws, context, caller.accountId);
  if (!issues.some(({ path }) => path === 'store.bucket'))
    return [...issues, ...(await findSealingKeyIssues(doctor))];
  if (!onWorker) return issues;
  return withAws(context, (asRole) => zoneStoreIssues(asRole, context, caller.accountId), role);
}

/**
 * Checks the namespace and its search attributes, that every worker version still in use has a running Temporal worker,
 * and the workers' payload keys. All are left out if Temporal is unreachable, because `doctor` is often run before
 * Temporal is set up.
 */
async function checkTemporalNamespace(context: ZonewrightContext): Promise<Outcome[]> {
  // These checks read no payload, and must also run if a payload key cannot be loaded.
  const { payloadEncryption, ...withoutKeys } = context;
  const client = await connectTemporal(withoutKeys).catch(() => undefined);
  if (client === undefined) return [];
  const issues = async (): Promise<InputIssue[]> =>
    (await versionsWithoutWorkers(client, TASK_QUEUES.workflows)).map((one) => ({
      path: 'worker version',
      value: one.version,
      expected: `a running worker: ${missingWorkerAdvice(one)}`,
    }));
  try {
    const namespace = await runCheck(context, [
      'temporal namespace',
      (skip) => temporalNamespaceIssues(client, skip),
    ]);
    if (namespace.issues.some(({ path }) => path === 'temporal.namespace')) return [namespace];
    const versions = await runCheck(context, ['worker versions', issues]);
    const keys = await runCheck(context, [
      'payload keys of workers',
      () => findWorkersWithOtherKeys(client, context),
    ]);
    return payloadEncryption === undefined && keys.issues.length === 0
      ? [namespace, versions]
      : [namespace, versions, keys];
  } finally {
    await client.connection.close();
  }
}

interface Outcome {
  readonly check: string;
  /** False if the whole check was skipped. */
  readonly ran: boolean;
  readonly issues: readonly InputIssue[];
  readonly skipped: readonly string[];
}

/** Runs one check. If it throws, it counts as failed, or as skipped if AWS denied access and `maySkip` is set. */
async function runCheck(context: ZonewrightContext, [check, run]: Check, maySkip = false): Promise<Outcome> {
  const skipped: string[] = [];
  const outcome = (issues: readonly InputIssue[]): Outcome => ({ check, ran: true, issues, skipped });
  try {
    return outcome(await run((reason) => void skipped.push(reason)));
  } catch (error) {
    if (error instanceof InvalidInput) return outcome(error.issues);
    if (isThrottled(error))
      return { check, ran: false, issues: [], skipped: ['AWS is throttling requests; try again later'] };
    if (maySkip && isAccessDenied(error))
      return {
        check,
        ran: false,
        issues: [],
        skipped: ['AWS denied these credentials the read access that this check needs'],
      };
    const { name, message } = error as Error;
    const translated = asClientError(context, error) as Error;
    const value = translated === error ? `${name}: ${message}` : `${translated.message}: ${message}`;
    return outcome([{ path: check, value, expected: awsErrorRemedy(name) ?? 'a successful response' }]);
  }
}

/** Ignores an invalid file, which its own check reports. */
const validSpecOf = async (file: string | undefined): Promise<ZoneSpec | undefined> =>
  file === undefined ? undefined : (await readZoneSpec(file).catch(() => undefined))?.spec;
