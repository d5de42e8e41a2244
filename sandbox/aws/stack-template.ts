/**
 * Creates the resources of a CloudFormation template, each after those that it refers to.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/intrinsic-function-reference.html
 */
import { STACK_RESOURCES, type Created, type StackConnection } from './stack-resources.ts';

export interface Template {
  readonly Parameters?: Readonly<Record<string, { readonly Type: string; readonly Default?: string }>>;
  readonly Conditions?: Readonly<Record<string, unknown>>;
  readonly Resources: Readonly<Record<string, { readonly Type: string; readonly Properties?: unknown }>>;
  readonly Outputs?: Readonly<Record<string, { readonly Value: unknown }>>;
}

export class StackCreation {
  readonly #template: Template;
  readonly #parameters: Readonly<Record<string, string>>;
  readonly #connection: StackConnection;
  readonly #created = new Map<string, Created>();

  constructor(template: Template, parameters: Readonly<Record<string, string>>, connection: StackConnection) {
    this.#template = template;
    this.#parameters = parameters;
    this.#connection = connection;
  }

  async create(name: string): Promise<Created> {
    const known = this.#created.get(name);
    if (known !== undefined) return known;
    const { Type = '', Properties } = this.#template.Resources[name] ?? {};
    const create = STACK_RESOURCES[Type];
    if (create === undefined) throw new Error(`The sandbox cannot create "${name}" of type "${Type}"`);
    const created = await create(
      (await this.evaluate(Properties)) as Record<string, unknown>,
      this.#connection,
    );
    this.#created.set(name, created);
    return created;
  }

  /** @returns `undefined` for `AWS::NoValue` */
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
        throw new Error(`The sandbox does not know the function "${name}"`);
    }
  }
}
