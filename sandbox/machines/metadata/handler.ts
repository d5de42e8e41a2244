/**
 * Handles instance metadata requests, independently of the HTTP server.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { InstanceMetadata, MetadataSource } from '../model.ts';
import { MAX_TOKEN_TTL_SECONDS } from './tokens.ts';
import type { SessionTokens } from './tokens.ts';
import { buildMetadataTree, resolveMetadataPath } from './tree.ts';
import type { MetadataLeaf } from './tree.ts';

/** The API versions that clients request. */
const VERSIONS = [
  '2009-04-04',
  '2016-09-02',
  '2018-09-24',
  '2021-03-23',
  '2021-07-15',
  '2022-09-24',
  '2024-04-11',
  'latest',
];
const TOKEN_PATH = /^\/([^/]+)\/api\/token\/?$/;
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

const refusal = (status: number): MetadataResponse => ({ status, body: '' });

const NOT_FOUND: MetadataResponse = {
  status: 404,
  body: '<html><head><title>404 - Not Found</title></head></html>\n',
  headers: { 'content-type': 'text/html' },
};

/** Handles a metadata request as IMDSv2 does: it needs a token, and proxied requests cannot obtain one. */
export async function handleMetadataRequest(
  request: MetadataRequest,
  source: MetadataSource,
  tokens: SessionTokens,
): Promise<MetadataResponse> {
  const facts = await source.facts(request.vpcId, request.address);
  if (facts === undefined) return NOT_FOUND;
  const [, tokenVersion] = TOKEN_PATH.exec(request.path) ?? [];
  if (tokenVersion === 'latest') return grantToken(request, facts, tokens);
  // As documented. EC2 has been recorded to answer 401 if the request has no token.
  if (tokenVersion !== undefined && request.method === 'PUT') return refusal(403);
  const token = request.headers[TOKEN];
  if (typeof token !== 'string' || !tokens.valid(token, facts.instanceId)) return refusal(401);
  if (request.method !== 'GET' && request.method !== 'HEAD') return refusal(403);
  const body = await find(request.path, facts, source);
  if (body === undefined) return NOT_FOUND;
  const type = typeof body === 'string' ? 'text/plain' : 'application/octet-stream';
  return { status: 200, body, headers: { 'content-type': type } };
}

function grantToken(
  request: MetadataRequest,
  facts: InstanceMetadata,
  tokens: SessionTokens,
): MetadataResponse {
  if (request.method !== 'PUT') return refusal(405);
  if (request.headers['x-forwarded-for'] !== undefined) return refusal(403);
  const requestedTtl = request.headers[TTL];
  const seconds =
    typeof requestedTtl === 'string' && /^\d{1,6}$/.test(requestedTtl) ? Number(requestedTtl) : 0;
  // The documented minimum is one second. EC2 has been recorded to answer 0 with an expired token.
  if (seconds < 1 || seconds > MAX_TOKEN_TTL_SECONDS) return refusal(400);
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
  const tree = buildMetadataTree(facts, () => source.credentials(facts.instanceId), version);
  const found = await resolveMetadataPath(tree, rest.map(decodeName).join('/'));
  // Only this listing has no slash after its folders.
  return rest.join('') === '' ? String(found).replaceAll('/', '') : found;
}

/** URL-decodes a path segment, since tag keys can contain spaces. An invalid escape sequence is taken literally. */
function decodeName(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}
