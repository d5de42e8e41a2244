/** Whether workers may do what they have to: asked of EC2 by dry runs, and of IAM about all that these cannot tell. */
import type { Role } from '@aws-sdk/client-iam';
import { loadIam, withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { workerRole } from '../../domain/account-names.ts';
import type { InputIssue } from '../../domain/errors.ts';
import type { WorkerRole } from '../../domain/policy-hosts.ts';
import { workerPolicy, type PolicyPlace, type PolicyStatement } from '../../domain/worker-policies.ts';
import { callerOf, type Caller } from '../account.ts';
import { dryRun } from './dry-run.ts';
import { simulatedResources } from './simulated-resources.ts';
import { isDenied, type Skip } from './skipping.ts';

export interface Examiner {
  readonly aws: AwsClients;
  readonly context: ZonewrightContext;
  readonly caller: Caller;
  /** The credentials are those of a worker's machine, which may read little. */
  readonly onWorker: boolean;
}

/**
 * What a worker's policy allows and its principal may not do. The principal is the role that the context names. Without
 * one, a worker runs as the caller or with the instance profile that `aws setup` made, and both are checked.
 */
export async function permissionIssues(
  examiner: Examiner,
  host: WorkerRole,
  skip: Skip,
): Promise<InputIssue[]> {
  const { aws, context, caller, onWorker } = examiner;
  const place = { region: context.aws.region, accountId: caller.accountId, bucket: context.store.bucket };
  const statements = workerPolicy(host, place).Statement;
  const named = context.aws.roles?.[host];
  const canAssume = named === undefined || (await mayAssume(context, host));
  const issues = canAssume ? [] : await refusedRole(examiner, host, named, skip);
  const dry = canAssume
    ? await withAws(context, ({ ec2 }) => dryRuns(ec2, statements), host)
    : new Map<string, boolean>();
  const refused = [...dry].flatMap(([action, allowed]) => (allowed ? [] : [action]));
  const open = statements.map((one) => ({ ...one, Action: one.Action.filter((action) => !dry.has(action)) }));
  const lacking = (principal: string, actions: readonly string[]): InputIssue[] => {
    const expected = `all that "zonewright aws policy --host ${host}" prints`;
    const value = [...new Set(actions)].toSorted();
    return value.length === 0 ? [] : [{ path: `permissions of ${principal}`, value, expected }];
  };
  try {
    const [principal = caller.arn, ofStack] = await principalsOf(examiner, host);
    return [
      ...issues,
      ...lacking(principal, [...refused, ...(await simulateAll(aws, place, principal, open))]),
      ...(ofStack === undefined ? [] : lacking(ofStack, await simulateAll(aws, place, ofStack, statements))),
    ];
  } catch (error) {
    if (!isDenied(error) || (!onWorker && issues.length === 0)) throw error;
    const { size } = new Set(open.flatMap(({ Action }) => Action));
    skip(`${size} actions have no dry run, and these credentials may not simulate policies`);
    return [...issues, ...lacking(named ?? caller.arn, refused)];
  }
}

async function mayAssume(context: ZonewrightContext, host: WorkerRole): Promise<boolean> {
  try {
    await withAws(context, callerOf, host);
    return true;
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

/** A user who shares the workers' context need not be able to assume their roles, as long as some principal is. */
async function refusedRole(
  { aws, caller, onWorker }: Examiner,
  host: WorkerRole,
  arn: string,
  skip: Skip,
): Promise<InputIssue[]> {
  const role = onWorker ? undefined : await readableRole(aws, arn.split('/').at(-1) ?? '');
  if (/"(AWS|Federated)"\s*:/.test(decodeURIComponent(role?.AssumeRolePolicyDocument ?? ''))) {
    skip(
      `no dry runs, because you may not assume ${arn}: run "zonewright doctor --host ${host}" on that worker's machine`,
    );
    return [];
  }
  const expected = `a role that ${caller.arn} may assume: name that principal in "zonewright aws setup --trust", or remove this setting and give the worker the instance profile "${workerRole(host)}"`;
  return [{ path: `aws.roles.${host}`, value: arn, expected }];
}

/** Undefined if the role does not exist or the caller may not read it. */
async function readableRole({ iam }: AwsClients, RoleName: string): Promise<Role | undefined> {
  const { GetRoleCommand, NoSuchEntityException } = loadIam();
  try {
    return (await iam.send(new GetRoleCommand({ RoleName }))).Role;
  } catch (error) {
    if (isDenied(error) || error instanceof NoSuchEntityException) return undefined;
    throw error;
  }
}

/** ARNs that a worker may run as: the role that the context names; else the caller, and the stack's role if there is one. */
export async function principalsOf({ aws, context, caller }: Examiner, host: WorkerRole): Promise<string[]> {
  const named = context.aws.roles?.[host];
  if (named !== undefined) return [named];
  const own = await principalOf(aws, caller.arn);
  return [...new Set([own, (await readableRole(aws, workerRole(host)))?.Arn ?? own])];
}

/** EC2 actions on which a dry run says yes or no. A dry run names no real resource and so meets no condition. */
async function dryRuns(
  ec2: AwsClients['ec2'],
  statements: readonly PolicyStatement[],
): Promise<Map<string, boolean>> {
  const actions = statements
    .filter(({ Condition }) => Condition === undefined)
    .flatMap(({ Action }) => Action.filter((action) => action.startsWith('ec2:')));
  const answers = actions.map(async (action) => [action, await dryRun(ec2, action.slice(4))] as const);
  return new Map(
    (await Promise.all(answers)).flatMap(([action, allowed]) =>
      allowed === undefined ? [] : [[action, allowed]],
    ),
  );
}

/** Sessions are simulated as their role, whose path their own ARN does not say. */
async function principalOf({ iam }: AwsClients, arn: string): Promise<string> {
  const [, RoleName] = /:assumed-role\/([^/]+)\//.exec(arn) ?? [];
  if (RoleName === undefined) return arn;
  const { Role } = await iam.send(new (loadIam().GetRoleCommand)({ RoleName }));
  return Role?.Arn ?? arn;
}

/** One request for each resource of a statement, one after another, because IAM throttles early. */
async function simulateAll(
  aws: AwsClients,
  place: PolicyPlace,
  principal: string,
  statements: readonly PolicyStatement[],
): Promise<string[]> {
  const refused: string[] = [];
  for (const statement of statements) {
    const pairs = statement.Action.flatMap((action) =>
      simulatedResources(action, statement.Resource, place).map((resource) => ({ action, resource })),
    );
    for (const [resource, group] of Map.groupBy(pairs, (pair) => pair.resource)) {
      const Action = group.map(({ action }) => action);
      refused.push(
        ...(await simulate(aws, place.region, principal, { ...statement, Action, Resource: [resource] })),
      );
    }
  }
  return refused;
}

/** Actions of a statement that are not allowed where all that it asks for holds. */
async function simulate(
  { iam }: AwsClients,
  region: string,
  PolicySourceArn: string,
  { Action, Resource, Condition = {} }: PolicyStatement,
): Promise<string[]> {
  const entry = (ContextKeyName: string, value: string, many = false) => ({
    ...{ ContextKeyName, ContextKeyValues: [value] },
    ContextKeyType: many ? ('stringList' as const) : ('string' as const),
  });
  const conditions = Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).flatMap(([key, expected]) => {
      const [value = ''] = [expected].flat();
      if (operator !== 'Null') return entry(key, value.replaceAll('*', ''), operator.startsWith('For'));
      return value === 'true' ? [] : entry(key, 'any');
    }),
  );
  const command = new (loadIam().SimulatePrincipalPolicyCommand)({
    PolicySourceArn,
    ActionNames: [...Action],
    ResourceArns: [...Resource],
    MaxItems: 1_000,
    // IAM does not know where it is asked about.
    ContextEntries: [entry('aws:RequestedRegion', region), ...conditions],
  });
  const { EvaluationResults = [] } = await iam.send(command);
  return EvaluationResults.filter(
    ({ EvalDecision, OrganizationsDecisionDetail: organization }) =>
      // Policies of organizations are simulated without their conditions, and so forbid what they allow.
      EvalDecision !== 'allowed' && organization?.AllowedByOrganizations !== false,
  ).map(({ EvalActionName = '' }) => EvalActionName);
}
