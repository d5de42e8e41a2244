/** All that an environment needs before anything is made in it. Looks, and changes nothing. */
import { asClientError, withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { unservedAdvice, unservedVersions } from '../../connections/pollers.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { QUEUES } from '../../domain/queues.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { WorkerRole } from '../../domain/policy-hosts.ts';
import { remedyOf } from '../../domain/reasons/remedies.ts';
import { accountIssues, callerOf, type Caller } from '../account.ts';
import { availabilityZones } from '../offers.ts';
import { examineZone } from '../zones/prepare.ts';
import { storeIssues } from '../zone-store.ts';
import { delegationIssues } from '../delegation.ts';
import { permissionIssues } from './permissions.ts';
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
}

export interface Visit {
  /** Workers whose permissions are looked at. */
  readonly roles: readonly WorkerRole[];
  /** A zone that the account shall have room for. */
  readonly file?: string | undefined;
}

/** Of checks that throw what is missing. */
const NOTHING = (): readonly InputIssue[] => [];

type Check = readonly [check: string, look: () => Promise<readonly InputIssue[]>];

/** Makes all checks side by side. @returns everything that is missing */
export async function examine(context: ZonewrightContext, { roles, file }: Visit): Promise<Diagnosis> {
  return withAws(context, async (aws) => {
    const machines = look(context, ['temporal', () => temporalIssues(context)]);
    const versions = checkWorkerVersions(context);
    let caller: Caller | undefined;
    const credentials = await look(context, [
      'credentials',
      async () => accountIssues(context, (caller = await callerOf(aws))),
    ]);
    const others = caller === undefined ? [] : checksOf(context, aws, caller, roles);
    if (caller !== undefined && file !== undefined)
      others.push([file, () => examineZone(context, aws, file).then(NOTHING)]);
    const looked = [
      ...(await Promise.all([credentials, ...others.map((one) => look(context, one)), machines])),
      ...(await versions),
    ];
    return {
      ...(caller && { caller }),
      checks: looked.map(({ check, issues }) => ({ check, passed: issues.length === 0 })),
      shortfalls: looked.flatMap(({ check, issues }) => issues.map((issue) => ({ check, ...issue }))),
    };
  });
}

const checksOf = (
  context: ZonewrightContext,
  aws: AwsClients,
  caller: Caller,
  roles: readonly WorkerRole[],
): Check[] => [
  ...roles.map((role): Check => [
    `permissions of ${role}`,
    () => permissionIssues(aws, context, caller, role),
  ]),
  ['store', () => storeIssues(aws, context, caller.accountId)],
  ['quotas', () => quotaIssues(aws, context, LEAST)],
  ['availability zones', () => availabilityZones(aws).then(NOTHING)],
  ['delegation', () => delegationIssues(aws, context)],
];

/** Left out if this computer cannot reach Temporal: an account is often examined before Temporal runs. */
async function checkWorkerVersions(context: ZonewrightContext): Promise<Awaited<ReturnType<typeof look>>[]> {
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

/** What cannot be looked at is missing, too. */
async function look(context: ZonewrightContext, [check, ask]: Check) {
  try {
    return { check, issues: await ask() };
  } catch (error) {
    if (error instanceof InvalidInput) return { check, issues: error.issues };
    const { name, message } = error as Error;
    const said = asClientError(context, error) as Error;
    const value = said === error ? `${name}: ${message}` : `${said.message}: ${message}`;
    const expected = remedyOf(name) ?? 'an answer';
    return { check, issues: [{ path: check, value, expected }] };
  }
}
