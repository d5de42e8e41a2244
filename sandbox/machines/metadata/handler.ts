/** Handles instance metadata requests, independently of the HTTP server. */
import type { IncomingHttpHeaders } from 'node:http';
import type { InstanceMetadata, MetadataSource } from '../model.ts';
import { MAX_TOKEN_TTL_SECONDS } from './tokens.ts';
import type { SessionTokens } from './tokens.ts';
import { buildMetadataTree, resolveMetadataPath } from './tree.ts';
import type { MetadataLeaf } from './tree.ts';

/** The API versions that clients request. All serve the same data. */
const VERSIONS = [
  '2016-09-02',
  '2018-09-24',
  '2021-03-23',
  '2021-07-15',
  '2022-09-24',
  '2024-04-11',
  'latest',
];
const TOKEN_PATH = '/latest/api/token';
const TOKEN = 'x-aws-ec2-metadata-token';
const TTL = 'x-aws-ec2-metadata-token-ttl-seconds';

export interface MetadataRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly vpcId: string;
  /** Source address of the connection. Together with the VPC, it identifies the instance. */
  readonly address: string;
}

export interface MetadataResponse {
  readonly status: number;
  readonly body: MetadataLeaf;
  readonly headers?: Readonly<Record<string, string>>;
}

const errorResponse = (status: number, reason: string): MetadataResponse => ({
  status,
  body: `${status} - ${reason}\n`,
});

/** Handles a metadata request as IMDSv2 does: it needs a token, and proxied requests cannot obtain one. */
export async function handleMetadataRequest(
  request: MetadataRequest,
  source: MetadataSource,
  tokens: SessionTokens,
): Promise<MetadataResponse> {
  const facts = await source.facts(request.vpcId, request.address);
  if (facts === undefined) return errorResponse(404, 'Not Found');
  if (request.path === TOKEN_PATH) return grantToken(request, facts, tokens);
  if (request.method !== 'GET' && request.method !== 'HEAD') return errorResponse(405, 'Method Not Allowed');
  const token = request.headers[TOKEN];
  if (typeof token !== 'string' || !tokens.valid(token, facts.instanceId))
    return errorResponse(401, 'Unauthorized');
  const body = await find(request.path, facts, source);
  return body === undefined ? errorResponse(404, 'Not Found') : { status: 200, body };
}

function grantToken(
  request: MetadataRequest,
  facts: InstanceMetadata,
  tokens: SessionTokens,
): MetadataResponse {
  if (request.method !== 'PUT') return errorResponse(405, 'Method Not Allowed');
  if (request.headers['x-forwarded-for'] !== undefined) return errorResponse(403, 'Forbidden');
  const requestedTtl = request.headers[TTL];
  const seconds =
    typeof requestedTtl === 'string' && /^\d{1,6}$/.test(requestedTtl) ? Number(requestedTtl) : 0;
  if (seconds < 1 || seconds > MAX_TOKEN_TTL_SECONDS) return errorResponse(400, 'Bad Request');
  return { status: 200, body: tokens.issue(facts.instanceId, seconds), headers: { [TTL]: String(seconds) } };
}

async function find(
  path: string,
  facts: InstanceMetadata,
  source: MetadataSource,
): Promise<MetadataLeaf | undefined> {
  const [, version = '', ...rest] = path.split('/');
  if (version === '') return VERSIONS.join('\n');
  if (!VERSIONS.includes(version)) return undefined;
  const tree = buildMetadataTree(facts, () => source.credentials(facts.instanceId));
  return resolveMetadataPath(tree, rest.map(decodeName).join('/'));
}

/** URL-decodes a path segment, since tag keys can contain spaces. An invalid escape sequence is taken literally. */
function decodeName(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}
