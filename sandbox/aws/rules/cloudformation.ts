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
  readonly stack: string;
  readonly body: string;
  readonly parameters: Readonly<Record<string, string>>;
}

interface Stack {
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
      const service = regions.get(region) ?? new CloudFormation({ ...account, region });
      regions.set(region, service);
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

  async answer({ action, params, headers }: AwsCall): Promise<XmlObject> {
    const name = params.get('StackName') ?? '';
    const id = params.get('ChangeSetName') ?? '';
    switch (action) {
      case 'CreateChangeSet':
        return this.#createChangeSet(name, params);
      case 'DescribeChangeSet':
        return this.#describeChangeSet(this.#changeSet(id));
      case 'ExecuteChangeSet':
        return this.#execute(this.#changeSet(id), `http://${headers.host}`);
      case 'DeleteChangeSet':
        this.#changeSets.delete(id);
        return {};
      case 'DeleteStack':
        this.#stacks.delete(name);
        return {};
      case 'DescribeStacks': {
        const { status, outputs } = this.#stack(name);
        return {
          Stacks: {
            member: [{ StackId: name, StackName: name, StackStatus: status, Outputs: { member: outputs } }],
          },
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

  #createChangeSet(stack: string, params: URLSearchParams): XmlObject {
    if (params.get('ChangeSetType') === 'CREATE')
      this.#stacks.set(stack, {
        status: 'REVIEW_IN_PROGRESS',
        created: new Map(),
        resources: [],
        outputs: [],
        events: [],
      });
    const given = parseStructListParameter(params, 'Parameters.member').filter((one) =>
      one.has('ParameterValue'),
    );
    const parameters = {
      ...this.#stacks.get(stack)?.deployed?.parameters,
      ...Object.fromEntries(
        given.map((one) => [one.get('ParameterKey') ?? '', one.get('ParameterValue') ?? '']),
      ),
    };
    const Id = randomUUID();
    this.#changeSets.set(Id, { stack, body: params.get('TemplateBody') ?? '', parameters });
    return { Id, StackId: stack };
  }

  #describeChangeSet(changeSet: ChangeSet): XmlObject {
    const { deployed } = this.#stack(changeSet.stack);
    const changes = changesBetween(deployed, changeSet);
    const refused = changes.find(
      ({ Action, ResourceType }) =>
        Action === 'Remove' || (Action === 'Modify' && !CLOUDFORMATION_RESOURCE_UPDATERS[ResourceType]),
    );
    if (refused || (deployed && !isEqualJson(deployed.parameters, changeSet.parameters)))
      return {
        Status: 'FAILED',
        StatusReason: `The sandbox cannot update ${refused?.LogicalResourceId ?? 'the parameters'} of a stack.`,
      };
    if (changes.length === 0)
      return { Status: 'FAILED', StatusReason: "The submitted information didn't contain changes." };
    const member = changes.map((change) => ({ Type: 'Resource', ResourceChange: { ...change } }));
    return { Status: 'CREATE_COMPLETE', Changes: { member } };
  }

  async #execute(changeSet: ChangeSet, endpoint: string): Promise<XmlObject> {
    const [stack, template] = [this.#stack(changeSet.stack), templateOf(changeSet)];
    const { region, credentials } = this.#account;
    // Pass a copy, because the SDK mutates the credentials object.
    const connection = { region, endpoint, credentials: { ...credentials } };
    const creation = new StackCreation(template, changeSet.parameters, connection, stack.created);
    const ofStack = stack.deployed ? 'UPDATE' : 'CREATE';
    for (const { Action, LogicalResourceId, ResourceType } of changesBetween(stack.deployed, changeSet)) {
      const [event, verb] = [
        { EventId: randomUUID(), LogicalResourceId, ResourceType },
        Action === 'Add' ? 'CREATE' : 'UPDATE',
      ];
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
        return {};
      }
    }
    stack.outputs = [];
    for (const [OutputKey, { Value }] of Object.entries(template.Outputs ?? {}))
      stack.outputs.push({ OutputKey, OutputValue: (await creation.evaluate(Value)) as string });
    stack.deployed = changeSet;
    stack.status = `${ofStack}_COMPLETE`;
    return {};
  }

  #stack(name: string): Stack {
    const stack = this.#stacks.get(name);
    if (stack === undefined) throw new AwsError('ValidationError', `Stack with id ${name} does not exist`);
    return stack;
  }

  #changeSet(id: string): ChangeSet {
    const changeSet = this.#changeSets.get(id);
    if (changeSet === undefined)
      throw new AwsError('ChangeSetNotFound', `ChangeSet [${id}] does not exist`, 404);
    return changeSet;
  }
}

const templateOf = ({ body }: ChangeSet): CloudFormationTemplate =>
  JSON.parse(body) as CloudFormationTemplate;

interface ResourceChange {
  readonly Action: 'Add' | 'Modify' | 'Remove';
  readonly LogicalResourceId: string;
  readonly ResourceType: string;
}

function changesBetween(deployed: ChangeSet | undefined, wanted: ChangeSet): ResourceChange[] {
  const [before, after] = [deployed ? templateOf(deployed).Resources : {}, templateOf(wanted).Resources];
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
