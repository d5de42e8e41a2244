/** All that an environment needs before anything is made in it. Looks, and changes nothing. */
import { asClientError, withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { unservedAdvice, unservedVersions } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { QUEUES } from '../../domain/queues.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import { remedyOf } from '../../domain/failures/remedies.ts';
import { accountIssues, callerOf, type Caller } from '../account.ts';
import { availabilityZones } from '../offers.ts';
import { examineZone } from '../zones/prepare.ts';
import { storeIssues } from '../zone-store.ts';
import { delegationIssues } from '../delegation.ts';
import { readZoneSpec } from '../zones/read-spec.ts';
import { permissionIssues, principalsOf, type Examiner } from './permissions.ts';
import { isDenied, type Skip } from './skipping.ts';
import { volumeKeyIssues } from './volume-keys.ts';
import { LEAST, quotaIssues } from '../quotas.ts';
import { temporalIssues } from '../temporal-identity.ts';

export interface Shortfall extends InputIssue {
  /** What was looked at: `store`. */
  readonly check: string;
}

export interface Diagnosis {
  /** Whoever asked; absent where AWS does not say. */
  readonly caller?: Caller;
  readonly checks: readonly { readonly check: string; readonly passed: boolean }[];
  readonly shortfalls: readonly Shortfall[];
  /** What these credentials could not check. A check that was skipped as a whole is not in `checks`. */
  readonly skipped: readonly { readonly check: string; readonly reason: string }[];
}

export interface Visit {
  /** Workers whose permissions are looked at. */
  readonly roles: readonly WorkerRole[];
  /** A zone that the account shall have room for. */
  readonly file?: string | undefined;
  /** The credentials are those of a worker's machine: a check that they may not make is skipped instead of failed. */
  readonly onWorker?: boolean;
}

/** Of checks that throw what is missing. */
const NOTHING = (): readonly InputIssue[] => [];

type Check = readonly [check: string, look: (skip: Skip) => Promise<readonly InputIssue[]>];

/** Makes all checks side by side. @returns everything that is missing */
export async function examine(
  context: ZonewrightContext,
  { roles, file, onWorker = false }: Visit,
): Promise<Diagnosis> {
  return withAws(context, async (aws) => {
    const machines = look(context, ['temporal', () => temporalIssues(context)]);
    const versions = checkWorkerVersions(context);
    let caller: Caller | undefined;
    const credentials = await look(context, [
      'credentials',
      async () => accountIssues(context, (caller = await callerOf(aws))),
    ]);
    const others = caller === undefined ? [] : checksOf({ aws, context, caller, onWorker }, roles, file);
    const looked = [
      ...(await Promise.all([credentials, ...others.map((one) => look(context, one, onWorker)), machines])),
      ...(await versions),
    ];
    return {
      ...(caller && { caller }),
      checks: looked
        .filter(({ ran }) => ran)
        .map(({ check, issues }) => ({ check, passed: issues.length === 0 })),
      shortfalls: looked.flatMap(({ check, issues }) => issues.map((issue) => ({ check, ...issue }))),
      skipped: looked.flatMap(({ check, skipped }) => skipped.map((reason) => ({ check, reason }))),
    };
  });
}

function checksOf(examiner: Examiner, roles: readonly WorkerRole[], file: string | undefined): Check[] {
  const { aws, context, caller } = examiner;
  const zone: Check[] =
    file === undefined ? [] : [[file, () => examineZone(context, aws, file).then(NOTHING)]];
  return [
    ...roles.map((role): Check => [
      `permissions of ${role}`,
      (skip) => permissionIssues(examiner, role, skip),
    ]),
    ['store', () => checkStore(examiner, roles)],
    ['quotas', () => quotaIssues(aws, context, LEAST)],
    ['availability zones', () => availabilityZones(aws).then(NOTHING)],
    ['delegation', () => delegationIssues(aws, context)],
    [
      'volume keys',
      async (skip) => {
        // The check of the file itself reports what is wrong with it.
        const read = file === undefined ? undefined : await readZoneSpec(file).catch(() => undefined);
        const principals = () => principalsOf(examiner, 'aws');
        return volumeKeyIssues(aws, { accountId: caller.accountId, principals, spec: read?.spec }, skip);
      },
    ],
    ...zone,
  ];
}

/** A worker's machine may have no right but to assume its role, and S3 then answers as if the bucket were another account's. */
async function checkStore(
  { aws, context, caller, onWorker }: Examiner,
  [role]: readonly WorkerRole[],
): Promise<InputIssue[]> {
  const issues = await storeIssues(aws, context, caller.accountId);
  if (!onWorker || !issues.some(({ path }) => path === 'store.bucket')) return issues;
  return withAws(context, (asRole) => storeIssues(asRole, context, caller.accountId), role);
}

/** Left out if this computer cannot reach Temporal: an account is often examined before Temporal runs. */
async function checkWorkerVersions(context: ZonewrightContext): Promise<Outcome[]> {
  const client = await connectTemporal(context).catch(() => undefined);
  if (client === undefined) return [];
  const issues = async (): Promise<InputIssue[]> =>
    (await unservedVersions(client, QUEUES.workflows)).map((one) => ({
      path: 'worker version',
      value: one.version,
      expected: `a running worker: ${unservedAdvice(one)}`,
    }));
  try {
    return [await look(context, ['worker versions', issues])];
  } finally {
    await client.connection.close();
  }
}

interface Outcome {
  readonly check: string;
  /** False if it was skipped as a whole. */
  readonly ran: boolean;
  readonly issues: readonly InputIssue[];
  readonly skipped: readonly string[];
}

/** A check that cannot be made has failed, unless AWS refused it and `maySkip` is set. */
async function look(context: ZonewrightContext, [check, ask]: Check, maySkip = false): Promise<Outcome> {
  const skipped: string[] = [];
  const outcome = (issues: readonly InputIssue[]): Outcome => ({ check, ran: true, issues, skipped });
  try {
    return outcome(await ask((reason) => void skipped.push(reason)));
  } catch (error) {
    if (error instanceof InvalidInput) return outcome(error.issues);
    if (maySkip && isDenied(error))
      return { check, ran: false, issues: [], skipped: ['these credentials may not read it'] };
    const { name, message } = error as Error;
    const said = asClientError(context, error) as Error;
    const value = said === error ? `${name}: ${message}` : `${said.message}: ${message}`;
    return outcome([{ path: check, value, expected: remedyOf(name) ?? 'an answer' }]);
  }
}
