/**
 * Validates XML responses against botocore's service models: element names, value types and enums.
 * This catches malformed emulator responses that a client happens to accept.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { AwsCall } from '../../sandbox/aws/proxy/call.ts';
import { isXmlObject, type XmlDocument, type XmlObject, type XmlValue } from '../../sandbox/aws/proxy/xml.ts';
import { obtainToolByName } from '../../toolchain/index.ts';

interface Member {
  readonly shape: string;
  readonly locationName?: string;
  readonly xmlAttribute?: boolean;
  readonly flattened?: boolean;
}
interface Shape {
  readonly type: string;
  readonly members?: Readonly<Record<string, Member>>;
  readonly member?: Member;
  readonly flattened?: boolean;
  readonly enum?: readonly string[];
}
interface Model {
  readonly operations: Readonly<Record<string, { output?: Member & { resultWrapper?: string } }>>;
  readonly shapes: Readonly<Record<string, Shape>>;
}

/** Values that appear in AWS's API reference but are missing from the service models. */
const DOCUMENTED_VALUES: Readonly<Record<string, RegExp>> = {
  // https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_InternetGatewayAttachment.html
  AttachmentStatus: /^available$/,
  // https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeVpcEndpoints.html (VPC endpoint state)
  State: /^(available|deleting|deleted)$/,
};

const XML = ['ec2', 'iam', 'sts', 'route53'];

/** Returns a function that lists a response's violations, e.g. `DescribeVpcs.vpcSet[].colour: no such element`. */
export async function loadResponseValidator(): Promise<
  (call: AwsCall, document: XmlDocument) => readonly string[]
> {
  const data = join(dirname(dirname(await obtainToolByName('moto'))), 'packages/botocore/data');
  const models = new Map<string, Model>();
  const modelOf = (service: string): Model => {
    const known = models.get(service) ?? readModel(join(data, service));
    models.set(service, known);
    return known;
  };
  return ({ service, action }, { fields }) => {
    if (!XML.includes(service)) return [];
    const model = modelOf(service);
    const output = model.operations[action]?.output;
    if (output === undefined) return [];
    const { resultWrapper: wrapper } = output;
    const content = wrapper === undefined ? fields : fields[wrapper];
    return violations(model, output, content ?? '', action);
  };
}

function readModel(folder: string): Model {
  const version = readdirSync(folder).toSorted().at(-1) ?? '';
  return JSON.parse(gunzipSync(readFileSync(join(folder, version, 'service-2.json.gz'))).toString()) as Model;
}

function violations(model: Model, { shape: name }: Member, value: XmlValue, path: string): readonly string[] {
  const shape = model.shapes[name];
  if (shape === undefined || value === undefined) return [];
  if (shape.type === 'structure') return fieldViolations(model, shape, value, path);
  if (shape.type === 'list') return itemViolations(model, shape, value, path);
  const fits =
    DOCUMENTED_VALUES[name]?.test(String(value)) || (typeof value === 'string' && matchesShape(shape, value));
  return fits
    ? []
    : [`${path}: ${JSON.stringify(value)} is not a valid ${shape.enum?.join('|') ?? shape.type}`];
}

function fieldViolations(
  model: Model,
  { members = {} }: Shape,
  value: XmlValue,
  path: string,
): readonly string[] {
  if (value === '') return [];
  if (!isXmlObject(value)) return [`${path}: ${JSON.stringify(value)} is not a structure`];
  const byElement = new Map(
    Object.entries(members).map(([name, member]) => [member.locationName ?? name, member]),
  );
  return elementsOf(value).flatMap(([element, content]) => {
    const member = byElement.get(element);
    return member === undefined
      ? [`${path}.${element}: no such element`]
      : violations(model, member, content, `${path}.${element}`);
  });
}

function itemViolations(model: Model, shape: Shape, value: XmlValue, path: string): readonly string[] {
  const { member, flattened } = shape;
  if (member === undefined || value === '') return [];
  const element = member.locationName ?? 'member';
  const inside = flattened === true ? { [element]: value } : value;
  if (!isXmlObject(inside)) return [`${path}: ${JSON.stringify(value)} is not a list`];
  return elementsOf(inside).flatMap(([name, content]) =>
    name === element
      ? [content].flat().flatMap((each: XmlValue) => violations(model, member, each, `${path}[]`))
      : [`${path}.${name}: expected <${element}>`],
  );
}

/** Skips attributes (only namespaces here) and the elements that EC2 adds to responses outside the model. */
const elementsOf = (value: XmlObject): [string, XmlValue][] =>
  Object.entries(value).filter(([name]) => !name.startsWith('@') && !['requestId', 'return'].includes(name));

function matchesShape({ type, enum: choices }: Shape, text: string): boolean {
  if (choices !== undefined) return choices.includes(text);
  if (type === 'boolean') return text === 'true' || text === 'false';
  if (type === 'integer' || type === 'long') return /^-?\d+$/.test(text);
  return type !== 'timestamp' || !Number.isNaN(Date.parse(text));
}
