/**
 * Implements enough of CloudFormation for `zonewright aws setup`: change sets that create a stack, add resources or change
 * policies. There are no other updates, and no rollbacks. The emulator's CloudFormation is not used, because it would create the bucket and hosted zone in
 * the emulator, while the sandbox serves S3 and Route 53 separately.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/APIReference/API_CreateChangeSet.html
 */
import { randomUUID } from 'node:crypto';
import {
  AwsError,
  parseStructListParameter,
  type AwsCall,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import {
  CLOUDFORMATION_RESOURCE_CREATORS,
  CLOUDFORMATION_RESOURCE_UPDATERS,
  type CreatedStackResource,
  type CloudFormationClientConfig,
} from './stack-resources.ts';
import { isEqualJson } from '../../../domain/hash.ts';
import type { XmlObject } from '../proxy/xml.ts';

interface ChangeSet {
  readonly id: string;
  readonly name: string;
  readonly stack: Stack;
  readonly body: string;
  readonly parameters: Readonly<Record<string, string>>;
  readonly deletesStackOnFailure: boolean;
  /** The change set that the stack had deployed when this change set was created. */
  readonly base: ChangeSet | undefined;
  execution?: 'EXECUTE_IN_PROGRESS' | 'EXECUTE_COMPLETE' | 'EXECUTE_FAILED';
}

interface Stack {
  readonly id: string;
  readonly name: string;
  status: string;
  /** The change set that was executed last. */
  deployed?: ChangeSet;
  readonly created: Map<string, CreatedStackResource>;
  readonly resources: XmlObject[];
  outputs: XmlObject[];
  /** The stack's events, newest first. */
  readonly events: XmlObject[];
}

type Account = Omit<CloudFormationClientConfig, 'endpoint'>;

export function cloudFormationEmulation(account: Account): AwsBehaviorMiddleware {
  const regions = new Map<string, CloudFormation>();
  return {
    name: 'cloudformation',
    actions: ['cloudformation:*'],
    async apply(call) {
      const { region = account.region } = call;
      const service = regions.getOrInsertComputed(region, () => new CloudFormation({ ...account, region }));
      const result = await service.answer(call);
      const fields = { [`${call.action}Result`]: result };
      return { status: 200, headers: {}, document: { name: `${call.action}Response`, fields } };
    },
  };
}

class CloudFormation {
  readonly #account: Account;
  readonly #stacks = new Map<string, Stack>();
  readonly #changeSets = new Map<string, ChangeSet>();

  constructor(account: Account) {
    this.#account = account;
  }

  async answer(call: AwsCall): Promise<XmlObject> {
    const { action, params, headers } = call;
    const name = params.get('StackName') ?? '';
    const id = params.get('ChangeSetName') ?? '';
    switch (action) {
      case 'CreateChangeSet':
        return this.#createChangeSet(call);
      case 'DescribeChangeSet':
        return describeChangeSet(this.#changeSet(id, name));
      case 'ExecuteChangeSet':
        return this.#execute(this.#changeSet(id, name), `http://${headers.host}`);
      case 'DeleteChangeSet':
        return this.#deleteChangeSet(this.#findChangeSet(id, name));
      case 'DeleteStack': {
        const stack = this.#findStack(name);
        if (stack !== undefined) stack.status = 'DELETE_COMPLETE';
        return {};
      }
      case 'DescribeStacks': {
        const { id: StackId, name: StackName, status, outputs } = this.#stack(name);
        return {
          Stacks: { member: [{ StackId, StackName, StackStatus: status, Outputs: { member: outputs } }] },
        };
      }
      case 'DescribeStackEvents':
        return { StackEvents: { member: this.#stack(name).events } };
      case 'DescribeStackResources':
        return { StackResources: { member: this.#stack(name).resources } };
      default:
        throw new AwsError('NotImplemented', `The sandbox does not implement ${action}`, 501);
    }
  }

  #createChangeSet({ params, identity }: AwsCall): XmlObject {
    const arn = `arn:aws:cloudformation:${this.#account.region}:${identity.arn.split(':')[4]}`;
    const stackName = params.get('StackName') ?? '';
    const name = params.get('ChangeSetName') ?? '';
    const stack =
      params.get('ChangeSetType') === 'CREATE' ? this.#stackInReview(stackName, arn) : this.#stack(stackName);
    if (stack.status === 'DELETE_COMPLETE')
      throw new AwsError(
        'ValidationError',
        `Stack:${stack.id} is in DELETE_COMPLETE state and can not be updated.`,
      );
    const given = parseStructListParameter(params, 'Parameters.member').filter((one) =>
      one.has('ParameterValue'),
    );
    const parameters = {
      ...stack.deployed?.parameters,
      ...Object.fromEntries(
        given.map((one) => [one.get('ParameterKey') ?? '', one.get('ParameterValue') ?? '']),
      ),
    };
    const id = `${arn}:changeSet/${name}/${randomUUID()}`;
    const body = params.get('TemplateBody') ?? '';
    const deletesStackOnFailure = params.get('OnStackFailure') === 'DELETE';
    this.#changeSets.set(id, {
      id,
      name,
      stack,
      body,
      parameters,
      deletesStackOnFailure,
      base: stack.deployed,
    });
    return { Id: id, StackId: stack.id };
  }

  #stackInReview(name: string, arn: string): Stack {
    const existing = this.#findStack(name);
    if (existing?.status === 'REVIEW_IN_PROGRESS') return existing;
    if (existing !== undefined)
      throw new AwsError('ValidationError', `Stack [${name}] already exists and cannot be created again.`);
    const id = `${arn}:stack/${name}/${randomUUID()}`;
    const stack: Stack = {
      id,
      name,
      status: 'REVIEW_IN_PROGRESS',
      created: new Map(),
      resources: [],
      outputs: [],
      events: [],
    };
    this.#stacks.set(id, stack);
    return stack;
  }

  #deleteChangeSet(changeSet: ChangeSet | undefined): XmlObject {
    if (changeSet?.execution !== undefined) throw invalidStatus(changeSet, 'deleted');
    if (changeSet !== undefined) this.#changeSets.delete(changeSet.id);
    return {};
  }

  async #execute(changeSet: ChangeSet, endpoint: string): Promise<XmlObject> {
    if (executionStatusOf(changeSet) !== 'AVAILABLE') throw invalidStatus(changeSet, 'executed');
    changeSet.execution = 'EXECUTE_IN_PROGRESS';
    try {
      await this.#deploy(changeSet, endpoint);
    } finally {
      const isDeployed = changeSet.stack.deployed === changeSet;
      changeSet.execution = isDeployed ? 'EXECUTE_COMPLETE' : 'EXECUTE_FAILED';
      if (!isDeployed && changeSet.deletesStackOnFailure) changeSet.stack.status = 'DELETE_COMPLETE';
    }
    return {};
  }

  async #deploy(changeSet: ChangeSet, endpoint: string): Promise<void> {
    const { stack } = changeSet;
    const template = templateOf(changeSet);
    const { region, credentials } = this.#account;
    // Pass a copy, because the SDK mutates the credentials object.
    const connection = { region, endpoint, credentials: { ...credentials } };
    const creation = new StackCreation(template, changeSet.parameters, connection, stack.created);
    const ofStack = stack.deployed ? 'UPDATE' : 'CREATE';
    for (const { Action, LogicalResourceId, ResourceType } of changesBetween(stack.deployed, changeSet)) {
      const event = { EventId: randomUUID(), LogicalResourceId, ResourceType };
      const verb = Action === 'Add' ? 'CREATE' : 'UPDATE';
      try {
        const { ref } = await creation.create(LogicalResourceId);
        if (Action === 'Add')
          stack.resources.push({ LogicalResourceId, ResourceType, PhysicalResourceId: ref });
        else {
          const properties = await creation.evaluate(template.Resources[LogicalResourceId]?.Properties);
          await CLOUDFORMATION_RESOURCE_UPDATERS[ResourceType]!(
            ref,
            properties as Record<string, unknown>,
            connection,
          );
        }
        stack.events.unshift({ ...event, ResourceStatus: `${verb}_COMPLETE` });
      } catch (error) {
        stack.events.unshift({
          ...event,
          ResourceStatus: `${verb}_FAILED`,
          ResourceStatusReason: String(error),
        });
        stack.status = `${ofStack}_FAILED`;
        return;
      }
    }
    stack.outputs = [];
    for (const [OutputKey, { Value }] of Object.entries(template.Outputs ?? {}))
      stack.outputs.push({ OutputKey, OutputValue: (await creation.evaluate(Value)) as string });
    stack.deployed = changeSet;
    stack.status = `${ofStack}_COMPLETE`;
  }

  /** A deleted stack is found only by its id. */
  #findStack(nameOrId: string): Stack | undefined {
    return (
      this.#stacks.get(nameOrId) ??
      [...this.#stacks.values()].find(({ name, status }) => name === nameOrId && status !== 'DELETE_COMPLETE')
    );
  }

  #stack(name: string): Stack {
    const stack = this.#findStack(name);
    if (stack === undefined) throw new AwsError('ValidationError', `Stack with id ${name} does not exist`);
    return stack;
  }

  /** An executed change set is found only by its id. */
  #findChangeSet(nameOrId: string, stackName: string): ChangeSet | undefined {
    const ofStack = this.#findStack(stackName);
    return (
      this.#changeSets.get(nameOrId) ??
      [...this.#changeSets.values()].find(
        ({ name, stack, execution }) => name === nameOrId && stack === ofStack && execution === undefined,
      )
    );
  }

  #changeSet(id: string, stackName: string): ChangeSet {
    const changeSet = this.#findChangeSet(id, stackName);
    if (changeSet === undefined)
      throw new AwsError('ChangeSetNotFound', `ChangeSet [${id}] does not exist`, 404);
    return changeSet;
  }
}

function describeChangeSet(changeSet: ChangeSet): XmlObject {
  const StatusReason = whyFailed(changeSet);
  const ExecutionStatus = executionStatusOf(changeSet);
  if (StatusReason !== undefined) return { Status: 'FAILED', StatusReason, ExecutionStatus };
  const member = changesBetween(changeSet.base, changeSet).map((change) => ({
    Type: 'Resource',
    ResourceChange: { ...change },
  }));
  return { Status: 'CREATE_COMPLETE', ExecutionStatus, Changes: { member } };
}

function whyFailed(changeSet: ChangeSet): string | undefined {
  const { base, parameters } = changeSet;
  const changes = changesBetween(base, changeSet);
  const refused = changes.find(
    ({ Action, ResourceType }) =>
      Action === 'Remove' || (Action === 'Modify' && !CLOUDFORMATION_RESOURCE_UPDATERS[ResourceType]),
  );
  if (refused || (base && !isEqualJson(base.parameters, parameters)))
    return `The sandbox cannot update ${refused?.LogicalResourceId ?? 'the parameters'} of a stack.`;
  return changes.length === 0 ? "The submitted information didn't contain changes." : undefined;
}

function executionStatusOf(changeSet: ChangeSet): string {
  const { execution, stack, base } = changeSet;
  if (execution !== undefined) return execution;
  if (whyFailed(changeSet) !== undefined) return 'UNAVAILABLE';
  return stack.deployed === base && stack.status !== 'DELETE_COMPLETE' ? 'AVAILABLE' : 'OBSOLETE';
}

const invalidStatus = (changeSet: ChangeSet, verb: string): AwsError =>
  new AwsError(
    'InvalidChangeSetStatus',
    `ChangeSet [${changeSet.id}] cannot be ${verb} in its current execution status of [${executionStatusOf(changeSet)}]`,
  );

const templateOf = ({ body }: ChangeSet): CloudFormationTemplate =>
  JSON.parse(body) as CloudFormationTemplate;

interface ResourceChange {
  readonly Action: 'Add' | 'Modify' | 'Remove';
  readonly LogicalResourceId: string;
  readonly ResourceType: string;
}

function changesBetween(deployed: ChangeSet | undefined, wanted: ChangeSet): ResourceChange[] {
  const before = deployed ? templateOf(deployed).Resources : {};
  const after = templateOf(wanted).Resources;
  return Object.entries({ ...before, ...after })
    .filter(([name]) => !isEqualJson(before[name], after[name]))
    .map(([name, { Type }]) => ({
      Action: name in before ? (name in after ? 'Modify' : 'Remove') : 'Add',
      LogicalResourceId: name,
      ResourceType: Type,
    }));
}

/*
 * Evaluates a CloudFormation template and creates its resources in dependency order.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/intrinsic-function-reference.html
 */

export interface CloudFormationTemplate {
  readonly Parameters?: Readonly<Record<string, { readonly Type: string; readonly Default?: string }>>;
  readonly Conditions?: Readonly<Record<string, unknown>>;
  readonly Resources: Readonly<Record<string, { readonly Type: string; readonly Properties?: unknown }>>;
  readonly Outputs?: Readonly<Record<string, { readonly Value: unknown }>>;
}

class StackCreation {
  readonly #template: CloudFormationTemplate;
  readonly #parameters: Readonly<Record<string, string>>;
  readonly #connection: CloudFormationClientConfig;
  readonly #created: Map<string, CreatedStackResource>;

  constructor(
    template: CloudFormationTemplate,
    parameters: Readonly<Record<string, string>>,
    connection: CloudFormationClientConfig,
    created: Map<string, CreatedStackResource>,
  ) {
    this.#created = created;
    this.#template = template;
    this.#parameters = parameters;
    this.#connection = connection;
  }

  async create(name: string): Promise<CreatedStackResource> {
    const known = this.#created.get(name);
    if (known !== undefined) return known;
    const { Type = '', Properties } = this.#template.Resources[name] ?? {};
    const create = CLOUDFORMATION_RESOURCE_CREATORS[Type];
    if (create === undefined) throw new Error(`The sandbox cannot create "${name}" of type "${Type}"`);
    const created = await create(
      (await this.evaluate(Properties)) as Record<string, unknown>,
      this.#connection,
    );
    this.#created.set(name, created);
    return created;
  }

  /** Resolves references and intrinsic functions in a template value. `AWS::NoValue` yields undefined. */
  async evaluate(value: unknown): Promise<unknown> {
    if (!(value instanceof Object)) return value;
    const [[key, argument] = ['']] = Object.entries(value);
    if (key === 'Ref') return this.#ref(argument as string);
    if (key.startsWith('Fn::')) return this.#call(key, argument as unknown[]);
    const entries: [string, unknown][] = [];
    for (const [name, item] of Object.entries(value)) entries.push([name, await this.evaluate(item)]);
    const present = entries.filter(([, item]) => item !== undefined);
    return Array.isArray(value) ? present.map(([, item]) => item) : Object.fromEntries(present);
  }

  async #ref(name: string): Promise<unknown> {
    if (name === 'AWS::NoValue') return undefined;
    const parameter = this.#template.Parameters?.[name];
    if (parameter === undefined) return (await this.create(name)).ref;
    const text = this.#parameters[name] ?? parameter.Default ?? '';
    return parameter.Type === 'CommaDelimitedList' ? text.split(',') : text;
  }

  async #call(name: string, [first, second, third]: unknown[]): Promise<unknown> {
    switch (name) {
      case 'Fn::If':
        return this.evaluate(
          (await this.evaluate(this.#template.Conditions?.[first as string])) ? second : third,
        );
      case 'Fn::Not':
        return !(await this.evaluate(first));
      case 'Fn::Equals':
        return (await this.evaluate(first)) === (await this.evaluate(second));
      case 'Fn::Join':
        return ((await this.evaluate(second)) as string[]).join(first as string);
      case 'Fn::GetAtt':
        return (await this.create(first as string)).attributes?.[second as string];
      default:
        throw new Error(`The sandbox does not implement the function "${name}"`);
    }
  }
}
