/** Checks the Temporal workers' AWS permissions: with EC2 dry runs where possible, otherwise with IAM's simulator. */
import type { Role } from '@aws-sdk/client-iam';
import { loadEc2Sdk, loadIamSdk, withAws, type AwsClients, isAccessDenied } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { iamNamingOf, workerRoleName } from '../../domain/aws/account-names.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { partitionOf } from '../../domain/aws/partitions.ts';
import { TAG_RESTRICTED_ACTIONS, type WorkerRole } from '../../domain/aws/worker-roles.ts';
import { payloadKmsKeysOf } from '../../domain/payload-encryption.ts';
import { BALANCER_PREFIX } from '../../domain/resources/load-balancer.ts';
import {
  workerPolicy,
  type PolicyAccountContext,
  type PolicyStatement,
} from '../../domain/iam/worker-policies.ts';
import { getCallerIdentity, type AwsCallerIdentity } from '../../planning/account/account.ts';
import { type SkippedCheckReporter } from './skipping.ts';
import { CONTROL_PLANE_ROLE } from '../../domain/control-plane/machine.ts';

export interface DoctorContext {
  readonly aws: AwsClients;
  readonly context: ZonewrightContext;
  readonly caller: AwsCallerIdentity;
  /** Set when running with a Temporal worker's credentials, which have few read permissions. */
  readonly onWorker: boolean;
}

/** An action that IAM's simulator does not allow. */
export interface SimulatedDenial {
  readonly action: string;
  /** A Deny statement matched. It may have matched only for lack of context, because AWS then need not list the missing keys. */
  readonly isExplicit: boolean;
  /** Condition keys for which the simulator had no value. It also lists the keys of statements that do not apply. */
  readonly missingKeys: readonly string[];
}

/** Keys that a real request gets from its session or its network. zonewright's own policies use none of them. */
const SESSION_KEY = /^aws:(MultiFactorAuth|SourceIp|SourceVpc|VpcSourceIp)/i;
const MAX_NAMED_ACTIONS = 10;

/** Describes denials that a lack of context may have caused. */
export function inconclusiveDenialsText(principal: string, denials: readonly SimulatedDenial[]): string {
  const actions = [...new Set(denials.map(({ action }) => action))].toSorted();
  const keys = [...new Set(denials.flatMap(({ missingKeys }) => missingKeys))].toSorted();
  const more = actions.length > MAX_NAMED_ACTIONS ? ` and ${actions.length - MAX_NAMED_ACTIONS} more` : '';
  const unknown =
    keys.length > 0
      ? `has no value for ${keys.join(', ')}`
      : 'knows nothing of your session, such as its MFA or its address';
  return `cannot tell whether ${principal} may call ${actions.slice(0, MAX_NAMED_ACTIONS).join(', ')}${more}: IAM's simulator denies that, but ${unknown}`;
}

/** Returns the denied actions. Those that can depend on MFA or on a source address are reported as skipped instead. */
function conclusiveDenials(
  principal: string,
  denials: readonly SimulatedDenial[],
  skip: SkippedCheckReporter,
  isCaller: boolean,
): string[] {
  const inconclusive = denials.filter(
    ({ isExplicit, missingKeys }) =>
      (isCaller && isExplicit) || missingKeys.some((key) => SESSION_KEY.test(key)),
  );
  if (inconclusive.length > 0) skip(inconclusiveDenialsText(principal, inconclusive));
  return denials.filter((denial) => !inconclusive.includes(denial)).map(({ action }) => action);
}

/**
 * Finds the actions that a worker needs but its principal is denied. The principal is the role named in the context. If
 * none is named, a worker runs as the caller or with the instance profile from `aws setup`, and both are checked.
 */
export async function findMissingTemporalWorkerPermissions(
  doctor: DoctorContext,
  host: WorkerRole,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const { aws, context, caller, onWorker } = doctor;
  const place = {
    ...iamNamingOf(context.aws),
    accountId: caller.accountId,
    ...context.store,
    domain: context.environment.domain,
    payloadKmsKeys: payloadKmsKeysOf(context),
  };
  const statements = workerPolicy(host, place).Statement.filter(({ Effect }) => Effect === 'Allow');
  const named = context.aws.roles?.[host];
  const canAssume = named === undefined || (await mayAssume(context, host));
  const issues = canAssume ? [] : await refusedRole(doctor, host, named, skip);
  const dry = canAssume
    ? await withAws(context, ({ ec2 }) => dryRuns(ec2, statements), host)
    : new Map<string, boolean>();
  const refused = [...dry].flatMap(([action, allowed]) => (allowed ? [] : [action]));
  const untested = statements.map((one) => ({
    ...one,
    Action: one.Action.filter((action) => !dry.has(action)),
  }));
  const lacking = (principal: string, actions: readonly string[]): InputIssue[] => {
    const expected = `every permission that "zonewright aws policy --host ${host}" prints`;
    const value = [...new Set(actions)].toSorted();
    return value.length === 0 ? [] : [{ path: `permissions of ${principal}`, value, expected }];
  };
  const denied = async (
    principal: string,
    wanted: readonly PolicyStatement[],
    isCaller: boolean,
  ): Promise<string[]> =>
    conclusiveDenials(principal, await simulateAll(aws, place, principal, wanted), skip, isCaller);
  try {
    const [principal = caller.arn, stackRole] = await temporalWorkerPrincipalArns(doctor, host);
    return [
      ...issues,
      ...lacking(principal, [...refused, ...(await denied(principal, untested, named === undefined))]),
      ...(stackRole === undefined ? [] : lacking(stackRole, await denied(stackRole, statements, false))),
    ];
  } catch (error) {
    if (!isAccessDenied(error) || (!onWorker && issues.length === 0)) throw error;
    const { size } = new Set(untested.flatMap(({ Action }) => Action));
    skip(`${size} IAM actions have no dry run, and these credentials may not simulate policies`);
    return [...issues, ...lacking(named ?? caller.arn, refused)];
  }
}

/** Returns the actions of these statements that IAM's simulator denies to the caller. */
export async function findActionsDeniedToCaller(
  { aws, context, caller }: DoctorContext,
  statements: readonly PolicyStatement[],
  skip: SkippedCheckReporter,
): Promise<string[]> {
  const place = { region: context.aws.region, accountId: caller.accountId, bucket: context.store.bucket };
  const denials = await simulateAll(aws, place, await principalOf(aws, caller.arn), statements);
  return conclusiveDenials(caller.arn, denials, skip, true);
}

async function mayAssume(context: ZonewrightContext, host: WorkerRole): Promise<boolean> {
  try {
    await withAws(context, getCallerIdentity, host);
    return true;
  } catch (error) {
    if (isAccessDenied(error)) return false;
    throw error;
  }
}

/**
 * Handles a worker's IAM role that the caller cannot assume. This is reported as an issue, unless the role trusts
 * another principal: users can share the workers' context without being allowed to assume the workers' roles.
 */
async function refusedRole(
  { aws, context, caller, onWorker }: DoctorContext,
  host: WorkerRole,
  arn: string,
  skip: SkippedCheckReporter,
): Promise<InputIssue[]> {
  const role = onWorker ? undefined : await readableRole(aws, arn.split('/').at(-1) ?? '');
  const trust = decodeURIComponent(role?.AssumeRolePolicyDocument ?? '');
  const principals = trust.match(/"(AWS|Federated)"\s*:\s*("[^"]*"|\[)/g) ?? [];
  // Every stack trusts the role of "control-plane up", whether or not a machine has it.
  if (
    principals.some((one) => context.temporal.awsIdentity || !one.includes(`:role/${CONTROL_PLANE_ROLE}`))
  ) {
    skip(
      `skipped the dry runs, because you may not assume ${arn}: run "zonewright doctor --host ${host}" on that Temporal worker's machine`,
    );
    return [];
  }
  const expected = `a role that ${caller.arn} may assume: name that principal in "zonewright aws setup --trust", or remove this setting and give the Temporal worker the instance profile "${workerRoleName(host)}"`;
  return [{ path: `aws.roles.${host}`, value: arn, expected }];
}

/** Reads an IAM role. Returns undefined if it does not exist or the caller is not allowed to read it. */
export async function readableRole({ iam }: AwsClients, RoleName: string): Promise<Role | undefined> {
  const { GetRoleCommand, NoSuchEntityException } = loadIamSdk();
  try {
    return (await iam.send(new GetRoleCommand({ RoleName }))).Role;
  } catch (error) {
    if (isAccessDenied(error) || error instanceof NoSuchEntityException) return undefined;
    throw error;
  }
}

/**
 * Returns the ARNs that a Temporal worker might run as: the role that the context names, or otherwise the caller and
 * the role from the `aws setup` stack, if that exists.
 */
export async function temporalWorkerPrincipalArns(
  { aws, context, caller }: DoctorContext,
  host: WorkerRole,
): Promise<string[]> {
  const named = context.aws.roles?.[host];
  if (named !== undefined) return [named];
  const own = await principalOf(aws, caller.arn);
  return [
    ...new Set([own, (await readableRole(aws, workerRoleName(host, iamNamingOf(context.aws))))?.Arn ?? own]),
  ];
}

/** Dry-runs the EC2 actions that need no existing resource. A made-up resource has no tags, so it would be denied. */
async function dryRuns(
  ec2: AwsClients['ec2'],
  statements: readonly PolicyStatement[],
): Promise<Map<string, boolean>> {
  const actions = statements
    .flatMap(({ Action }) => Action.filter((action) => action.startsWith('ec2:')))
    .filter((action) => !TAG_RESTRICTED_ACTIONS.test(action) || action.slice(4) in CREATED_TYPES);
  const results = actions.map(async (action) => [action, await dryRun(ec2, action.slice(4))] as const);
  return new Map(
    (await Promise.all(results)).flatMap(([action, allowed]) =>
      allowed === undefined ? [] : [[action, allowed]],
    ),
  );
}

/** Resolves an assumed-role ARN to its role's ARN. This needs IAM, because a session ARN omits the role's path. */
async function principalOf({ iam }: AwsClients, arn: string): Promise<string> {
  const [, RoleName] = /:assumed-role\/([^/]+)\//.exec(arn) ?? [];
  if (RoleName === undefined) return arn;
  const { Role } = await iam.send(new (loadIamSdk().GetRoleCommand)({ RoleName }));
  return Role?.Arn ?? arn;
}

/** Returns the actions that the caller may not perform on every resource. */
export async function deniedToCaller(
  aws: AwsClients,
  region: string,
  callerArn: string,
  Action: readonly string[],
): Promise<SimulatedDenial[]> {
  if (callerArn.endsWith(':root')) return [];
  return simulate(aws, region, await principalOf(aws, callerArn), {
    Effect: 'Allow',
    Action,
    Resource: ['*'],
  });
}

/** Returns the actions that IAM's simulator denies. */
async function simulateAll(
  aws: AwsClients,
  place: PolicyAccountContext,
  principal: string,
  statements: readonly PolicyStatement[],
): Promise<SimulatedDenial[]> {
  const refused: SimulatedDenial[] = [];
  // The simulator rejects the root user, which no IAM policy restricts.
  if (principal.endsWith(':root')) return refused;
  for (const statement of statements) {
    const pairs = statement.Action.flatMap((action) =>
      arnsForPolicySimulation(action, statement.Resource, place).map((resource) => ({ action, resource })),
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

let lastSimulation: Promise<unknown> = Promise.resolve();

/** IAM has low rate limits, so the checks of all roles share one queue. */
function runSerially<T>(send: () => Promise<T>): Promise<T> {
  const sent = lastSimulation.then(send);
  lastSimulation = sent.catch(() => undefined);
  return sent;
}

/** Returns the statement's actions that are denied even when its conditions are met. */
async function simulate(
  { iam }: AwsClients,
  region: string,
  PolicySourceArn: string,
  { Action, Resource, Condition = {} }: PolicyStatement,
): Promise<SimulatedDenial[]> {
  const entry = (ContextKeyName: string, value: string, many = false) => ({
    ContextKeyName,
    ContextKeyValues: [value],
    ContextKeyType: many ? ('stringList' as const) : ('string' as const),
  });
  const conditions = Object.entries(Condition).flatMap(([operator, keys]) =>
    Object.entries(keys).flatMap(([key, expected]) => {
      const [value = ''] = [expected].flat();
      if (operator !== 'Null') return entry(key, value.replaceAll('*', ''), operator.startsWith('For'));
      return value === 'true' ? [] : entry(key, 'any');
    }),
  );
  const command = new (loadIamSdk().SimulatePrincipalPolicyCommand)({
    PolicySourceArn,
    ActionNames: [...Action],
    ResourceArns: [...Resource],
    MaxItems: 1_000,
    // IAM is global, so the simulator does not know the region.
    ContextEntries: [entry('aws:RequestedRegion', region), ...conditions],
  });
  const { EvaluationResults = [] } = await runSerially(() => iam.send(command));
  return EvaluationResults.filter(
    ({ EvalDecision, OrganizationsDecisionDetail: organization }) =>
      // Ignore denials by service control policies: the simulator does not evaluate their conditions.
      EvalDecision !== 'allowed' && organization?.AllowedByOrganizations !== false,
  ).map(({ EvalActionName = '', EvalDecision, MissingContextValues = [] }) => ({
    action: EvalActionName,
    isExplicit: EvalDecision === 'explicitDeny',
    missingKeys: MissingContextValues,
  }));
}

// EC2 dry runs.

const id = (prefix: string): string => `${prefix}-00000000000000000`;

/** Parameters for all dry runs; each command takes the ones it knows. The ids do not exist, so nothing can be harmed. */
const INPUT = {
  VpcId: id('vpc'),
  SubnetId: id('subnet'),
  InstanceId: id('i'),
  ImageId: id('ami'),
  CidrBlock: '172.16.0.0/24',
};

const CREATED_TYPES: Readonly<Record<string, string>> = {
  AllocateAddress: 'elastic-ip',
  CreateInternetGateway: 'internet-gateway',
  CreateVpc: 'vpc',
};

/**
 * Checks whether the caller may perform an EC2 action.
 *
 * @param action the EC2 action name, e.g. `CreateVpc`
 * @returns undefined if inconclusive: the action has no dry run, or EC2 validated the parameters first
 */
async function dryRun(ec2: AwsClients['ec2'], action: string): Promise<boolean | undefined> {
  const commands = loadEc2Sdk() as unknown as Readonly<Record<string, DryCommand | undefined>>;
  const Command = commands[`${action}Command`];
  if (Command === undefined) return undefined;
  const Tags = [{ Key: 'zonewright:operation', Value: 'doctor' }];
  const TagSpecifications = [{ ResourceType: CREATED_TYPES[action], Tags }];
  const command = new Command({ ...INPUT, TagSpecifications, DryRun: true });
  command.middlewareStack.add(onlyDry, { step: 'build', name: 'onlyDry' });
  try {
    await ec2.send(command as never);
    // The call succeeded, so it is allowed. The middleware ensures that only dry runs are sent.
    return true;
  } catch (error) {
    const { name } = error as Error;
    if (name === 'DryRunOperation') return true;
    if (name === 'UnauthorizedOperation') return false;
    if (name === NOT_DRY || '$metadata' in (error as object)) return undefined;
    throw error;
  }
}

interface DryCommand {
  new (input: object): {
    readonly middlewareStack: {
      add(middleware: typeof onlyDry, options: { readonly step: 'build'; readonly name: string }): void;
    };
  };
}

const NOT_DRY = 'NotDry';

/** Blocks requests that are not dry runs. A few actions have no `DryRun` parameter, and the SDK silently drops it. */
const onlyDry =
  <Args extends { readonly request: unknown }, Result>(next: (args: Args) => Promise<Result>) =>
  (args: Args): Promise<Result> => {
    const { body } = args.request as { readonly body?: unknown };
    if (String(body).includes('DryRun=true')) return next(args);
    throw Object.assign(new Error('The request is not a dry run'), { name: NOT_DRY });
  };

// Example ARNs for IAM's simulator, which denies an action on a resource of a type that the action does not accept.

const NAME = 'doctor';
const BALANCER = `${BALANCER_PREFIX}${NAME}/0`;

/** Maps patterns of IAM actions to the resource part of an example ARN. The first that the statement covers wins. */
const EXAMPLES: readonly (readonly [actions: RegExp, resource: string])[] = [
  [/^ec2:.*NatGateway/, 'natgateway/nat-0'],
  [/^ec2:.*InternetGateway/, 'internet-gateway/igw-0'],
  [/^ec2:.*NetworkAcl/, 'network-acl/acl-0'],
  [/^ec2:.*NetworkInterface/, 'network-interface/eni-0'],
  [/^ec2:.*TransitGateway/, 'transit-gateway-attachment/tgw-attach-0'],
  [/^ec2:.*VpcPeering/, 'vpc-peering-connection/pcx-0'],
  [/^ec2:.*VpcEndpoint/, 'vpc-endpoint/vpce-0'],
  [/^ec2:.*Vpc/, 'vpc/vpc-0'],
  [/^ec2:.*SecurityGroup/, 'security-group/sg-0'],
  [/^ec2:.*Route/, 'route-table/rtb-0'],
  [/^ec2:.*Subnet/, 'subnet/subnet-0'],
  [/^ec2:.*Address/, 'elastic-ip/eipalloc-0'],
  [/^ec2:.*Volume/, 'volume/vol-0'],
  [/^ec2:.*Snapshot/, 'snapshot/snap-0'],
  [/^ec2:.*Image/, 'image/ami-0'],
  [/^ec2:/, 'instance/i-0'],
  [/^ec2:RunInstances/, 'image/ami-0'],
  [/^elasticloadbalancing:.*Target/, `targetgroup/${BALANCER}`],
  [/^elasticloadbalancing:(Delete|Modify)Listener/, `listener/net/${BALANCER}/0`],
  [/^elasticloadbalancing:/, `loadbalancer/net/${BALANCER}`],
];

/** The resource type that each action accepts, for statements that list one pattern per type. */
const TYPES: readonly (readonly [actions: RegExp, type: string])[] = [
  [/^iam:.*InstanceProfile/, ':instance-profile/'],
  [/^iam:/, ':role/'],
  [/^route53:.*HealthCheck/, ':healthcheck/'],
  [/^route53:GetChange$/, ':change/'],
  [/^route53:/, ':hostedzone/'],
];

/**
 * Returns example resource ARNs with which to simulate an IAM action.
 *
 * @param patterns the `Resource` of the statement that allows the action
 */
export function arnsForPolicySimulation(
  action: string,
  patterns: readonly string[],
  { region, accountId }: PolicyAccountContext,
): string[] {
  if (patterns.includes('*')) return ['*'];
  const isCovered = (resource: string): boolean =>
    patterns.some((pattern) => pattern.includes(':*/') || pattern.includes(`:${resource.split('/')[0]}/`));
  const [, example] =
    EXAMPLES.find(([actions, resource]) => actions.test(action) && isCovered(resource)) ?? [];
  if (example !== undefined) {
    const owner = /^(image|snapshot)\//.test(example) ? '' : accountId;
    return [`arn:${partitionOf(region)}:${action.split(':')[0]}:${region}:${owner}:${example}`];
  }
  const [, type = ''] = TYPES.find(([actions]) => actions.test(action)) ?? [];
  return patterns
    .filter((pattern) => pattern.includes(type))
    .map((pattern) => pattern.replace(':*:', `:${accountId}:`).replaceAll('*', NAME));
}
