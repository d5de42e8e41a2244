/** Types and helpers for AWS requests and responses, as the proxy's rules see them. */
import type { IncomingHttpHeaders } from 'node:http';
import type { XmlDocument, XmlObject } from './xml.ts';

/** The authenticated caller. */
export type CallerIdentity =
  | { readonly kind: 'admin'; readonly arn: string; readonly userId: string }
  | {
      readonly kind: 'role';
      readonly arn: string;
      /** `<role id>:<session name>`, the value of the `aws:userid` condition key. */
      readonly userId: string;
      readonly roleName: string;
      readonly sessionName: string;
      /** The VPC of the instance that the credentials were delivered to. */
      readonly vpcId?: string;
    };

export interface AwsCall {
  readonly id: string;
  /** Signing name: `ec2`, `iam`, `sts`, `route53`, `s3`, `kms` … */
  readonly service: string;
  /** The region that the request is signed for. Default: the account's. Only KMS and CloudFormation serve others. */
  readonly region?: string;
  readonly action: string;
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Query protocol parameters. Proxy rules can change them before the call is forwarded to the emulator. */
  readonly params: URLSearchParams;
  readonly identity: CallerIdentity;
}

export interface AwsResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** The body of an XML response. Proxy rules can edit it. */
  readonly document?: XmlDocument;
  /** The body of a non-XML response. */
  readonly body?: Buffer;
}

/** An AWS error response. Rules throw it, and the proxy renders it in the service's protocol. */
export class AwsError extends Error {
  readonly code: string;
  readonly status: number;

  constructor(code: string, message: string, status = 400, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.status = status;
  }
}

export type NextHandler = (call: AwsCall) => Promise<AwsResponse>;

/**
 * Middleware that adds an AWS behaviour that the emulator lacks. Before calling `next`, a rule may reject, rewrite or
 * handle the call. Afterwards, it may rewrite the response and update the proxy's state.
 */
export interface AwsBehaviorMiddleware {
  readonly name: string;
  /** The API actions that the rule handles, such as `ec2:RunInstances`. A trailing `*` is a wildcard. */
  readonly actions: readonly string[];
  apply(call: AwsCall, next: NextHandler): Promise<AwsResponse>;
}

export function middlewareHandlesAwsCall(rule: AwsBehaviorMiddleware, call: AwsCall): boolean {
  const name = `${call.service}:${call.action}`;
  return rule.actions.some((each) =>
    each.endsWith('*') ? name.startsWith(each.slice(0, -1)) : each === name,
  );
}

/** Whether the action is read-only. */
export const isReadOnlyAction = (action: string): boolean =>
  /^(Describe|Get|List|Head|Search|Lookup|Simulate)/.test(action);

/** Reads a list parameter of the query protocol: the values of `Name.1`, `Name.2` and so on, in order. */
export function parseListParameter(params: URLSearchParams, name: string): string[] {
  const values: Array<[number, string]> = [];
  for (const [key, value] of params) {
    const index = key.startsWith(`${name}.`) ? key.slice(name.length + 1) : '';
    if (/^\d+$/.test(index)) values.push([Number(index), value]);
  }
  return values.sort(([a], [b]) => a - b).map(([, value]) => value);
}

/** Reads a list of structures (`Name.1.Key`, `Name.2.Key`) as one map each, keyed by the text after the number. */
export function parseStructListParameter(params: URLSearchParams, name: string): Array<Map<string, string>> {
  const found = new Map<number, Map<string, string>>();
  for (const [key, value] of params) {
    const match = key.startsWith(`${name}.`) ? /^(\d+)\.(.+)$/.exec(key.slice(name.length + 1)) : null;
    if (match === null) continue;
    const index = Number(match[1]);
    const structure = found.get(index) ?? new Map<string, string>();
    structure.set(match[2]!, value);
    found.set(index, structure);
  }
  return [...found].sort(([a], [b]) => a - b).map(([, structure]) => structure);
}

export interface DescribeFilter {
  readonly name: string;
  readonly values: readonly string[];
}

export function parseDescribeFilters(params: URLSearchParams): DescribeFilter[] {
  return parseStructListParameter(params, 'Filter').map((filter) => ({
    name: filter.get('Name') ?? '',
    values: [...filter].filter(([key]) => key.startsWith('Value.')).map(([, value]) => value),
  }));
}

/** Deletes every parameter with this name (`Name`, `Name.1`, `Name.1.Key` …). */
export function deleteParams(params: URLSearchParams, name: string): void {
  for (const key of Array.from(params.keys()))
    if (key === name || key.startsWith(`${name}.`)) params.delete(key);
}

export function setDescribeFilters(params: URLSearchParams, filters: readonly DescribeFilter[]): void {
  deleteParams(params, 'Filter');
  filters.forEach((filter, i) => {
    params.set(`Filter.${i + 1}.Name`, filter.name);
    filter.values.forEach((value, j) => params.set(`Filter.${i + 1}.Value.${j + 1}`, value));
  });
}

/** Tags of the `TagSpecification` for this type of resource. */
export function parseTagSpecification(params: URLSearchParams, resourceType: string): Record<string, string> {
  const tags: Record<string, string> = {};
  for (const specification of parseStructListParameter(params, 'TagSpecification')) {
    if (specification.get('ResourceType') !== resourceType) continue;
    for (let i = 1; specification.has(`Tag.${i}.Key`); i++) {
      tags[specification.get(`Tag.${i}.Key`)!] = specification.get(`Tag.${i}.Value`) ?? '';
    }
  }
  return tags;
}

const EC2_NAMESPACE = 'http://ec2.amazonaws.com/doc/2016-11-15/';

/** Builds a successful response in EC2's format. */
export function ec2Response(call: AwsCall, fields: XmlObject): AwsResponse {
  const document = {
    name: `${call.action}Response`,
    fields: { '@xmlns': EC2_NAMESPACE, requestId: call.id, ...fields },
  };
  return { status: 200, headers: {}, document };
}

/** Throws `DryRunOperation` if the call is an EC2 dry run. EC2 checks little more than permissions in one. */
export function throwIfDryRun({ service, params }: AwsCall): void {
  if (service !== 'ec2' || params.get('DryRun') !== 'true') return;
  const message = 'Request would have succeeded, but DryRun flag is set.';
  throw new AwsError('DryRunOperation', message, 412);
}

export const isSuccessResponse = (answer: AwsResponse): boolean => answer.status < 300;

/** EC2 wildcard match: `*` matches any text and `?` any one character. */
export function matchesPattern(pattern: string, value: string): boolean {
  const source = pattern
    .replaceAll(/[\\^$+.()|[\]{}]/g, String.raw`\$&`)
    .replaceAll('*', '.*')
    .replaceAll('?', '.');
  return new RegExp(`^${source}$`, 's').test(value);
}
