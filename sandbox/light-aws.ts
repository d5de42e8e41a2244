/**
 * The process that is the AWS endpoint of a light sandbox. It passes S3 requests to the S3 server, describes an account
 * without images or leftovers, and refuses everything else. Its argument is the sandbox's home.
 */
import { createServer, request as send, type IncomingMessage, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { adminArn } from './aws/iam/identity.ts';
import { readSandboxProxySettings, readSandboxState } from './state.ts';

const home = process.argv[2] ?? '';
const { s3Url, listen } = readSandboxProxySettings(home);
const accountId = readSandboxState(home)?.accountId ?? '';

const ANSWERS = new Map([
  [
    'GetCallerIdentity',
    `<GetCallerIdentityResult><Account>${accountId}</Account><Arn>${adminArn(accountId)}</Arn></GetCallerIdentityResult>`,
  ],
  ['DescribeImages', '<imagesSet/>'],
  ['ListRoles', '<ListRolesResult><Roles/></ListRolesResult>'],
  ['ListInstanceProfiles', '<ListInstanceProfilesResult><InstanceProfiles/></ListInstanceProfilesResult>'],
  ['DescribeTargetGroups', '<DescribeTargetGroupsResult><TargetGroups/></DescribeTargetGroupsResult>'],
  ['DescribeLoadBalancers', '<DescribeLoadBalancersResult><LoadBalancers/></DescribeLoadBalancersResult>'],
]);

function passToS3(request: IncomingMessage, response: ServerResponse): void {
  const { method, url: path, headers } = request;
  const upstream = send(s3Url, { method, path, headers, agent: false }, (answer) =>
    pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => undefined),
  );
  request.pipe(upstream.on('error', () => response.destroy()));
}

/** An error in the format of the service's protocol. */
function refusal(service: string): string {
  const code = 'UnsupportedOperation';
  const message = `the light sandbox has no ${service.toUpperCase()}; this needs the full sandbox, which needs root`;
  const error = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  if (service === 'ec2') return `<Response><Errors>${error}</Errors></Response>`;
  const isJson = service === 'kms' || service === 'servicequotas';
  return isJson ? JSON.stringify({ __type: code, message }) : `<ErrorResponse>${error}</ErrorResponse>`;
}

/** `op clean-up` asks EC2 for the resources of an operation or of the environment. */
const isSearchForLeftovers = (parameters: URLSearchParams): boolean =>
  [...parameters.values()].some((value) => /^tag:zonewright:(operation|environment)$/.test(value));

async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [, service = 's3'] = /\/([\w-]+)\/aws4_request/.exec(request.headers.authorization ?? '') ?? [];
  if (service === 's3') return passToS3(request, response);
  if (
    service === 'route53' &&
    /\/(hostedzone|healthcheck)\/?(\?|$)/.test(request.url ?? '') &&
    request.method === 'GET'
  )
    return void response.end('<Response><HostedZones/><HealthChecks/></Response>');
  const parameters = new URLSearchParams(await text(request));
  const action = parameters.get('Action') ?? '';
  const answer = ANSWERS.get(action) ?? (isSearchForLeftovers(parameters) ? '' : undefined);
  if (action === 'GetInstanceProfile')
    response.writeHead(404).end('<ErrorResponse><Error><Code>NoSuchEntity</Code></Error></ErrorResponse>');
  else if (answer === undefined) response.writeHead(400).end(refusal(service));
  else response.end(`<${action}Response>${answer}</${action}Response>`);
}

for (const { host, port } of listen)
  createServer((request, response) => void handle(request, response).catch(() => response.destroy())).listen(
    port,
    host,
  );
